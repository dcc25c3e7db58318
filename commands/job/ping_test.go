package job_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/job"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

func TestAPingURLAfterAPrefixIsNotShown(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"file:", "env:"} {
		err := job.Ping(t.Context(), &cli.Env{}, prefix+"http://127.0.0.1:1/token", true)
		if err == nil || strings.Contains(err.Error(), "token") {
			t.Errorf("%s: want an error without the URL", prefix)
		}
	}
}
