package repository

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
)

// JoinByCause joins the errors of several backups, and gives each cause once, with a count. Errors have the same cause if
// they differ only in words with digits, such as names, addresses and sizes.
func JoinByCause(errs []error) error {
	var causes []string
	alike := map[string][]error{}
	for _, err := range errs {
		if err == nil {
			continue
		}
		words := slices.DeleteFunc(strings.Fields(err.Error()), func(word string) bool { return strings.ContainsAny(word, "0123456789") })
		cause := strings.Join(words, " ")
		if alike[cause] == nil {
			causes = append(causes, cause)
		}
		alike[cause] = append(alike[cause], err)
	}
	joined := make([]error, len(causes))
	for i, cause := range causes {
		joined[i] = alike[cause][0]
		if more := len(alike[cause]) - 1; more > 0 {
			joined[i] = fmt.Errorf("%w (the same for %s)", joined[i], output.Count(more, "more backup"))
		}
	}
	return errors.Join(joined...)
}
