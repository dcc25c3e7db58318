package order_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/order"
)

func TestEqualElementsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	byLastDigit := func(a, b int) int { return a%10 - b%10 }
	values := slices.Values(rand.New(rand.NewPCG(1, 2)).Perm(500))
	if got, want := order.Sorted(values, byLastDigit), slices.SortedStableFunc(values, byLastDigit); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
