package hangs

import (
	"testing"
	"time"
)

func TestHangs(t *testing.T) {
	t.Log("the last words")
	time.Sleep(time.Hour)
}
