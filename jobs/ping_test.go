package jobs_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/jobs"
)

func TestAPingURLAfterAPrefixIsNotShown(t *testing.T) {
	t.Parallel()
	read := func(reference string) (string, error) { return "", errors.New("cannot read " + reference) }
	for _, prefix := range []string{"file:", "env:"} {
		err := jobs.Ping(t.Context(), read, prefix+"http://127.0.0.1:1/token", true)
		if err == nil || strings.Contains(err.Error(), "token") {
			t.Errorf("%s: want an error without the URL", prefix)
		}
	}
}
