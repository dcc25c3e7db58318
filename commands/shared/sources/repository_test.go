package sources

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

func TestAnEndpointThatFitsOnlyTheTargetIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		from, to, flags, variable string
		refused                   bool
	}{
		{"dir/", "s3://b/", "--s3-endpoint=x", "", true},
		{"azblob://c/", "s3://b/", "--azure-endpoint=x --s3-endpoint=y", "", true},
		{"s3://b/", "azblob://c/", "--azure-endpoint=x --s3-endpoint=y", "", true},
		{"s3://a/", "s3://b/", "--s3-endpoint=x", "", false},
		{"s3://b/", "azblob://c/", "--s3-endpoint=x", "", false},
		{"s3://b/", "dir/", "--s3-endpoint=x", "", false},
		{"dir/", "s3://b/", "--s3-endpoint=x --to-s3-endpoint=y", "", false},
		{"dir/", "s3://b/", "--s3-endpoint=x", "AWS_ENDPOINT_URL", false},
	} {
		var from, to RepoFlags
		cmd := &cobra.Command{}
		from.BindS3(cmd, "")
		to.BindS3(cmd, "to-")
		if err := cmd.Flags().Parse(strings.Fields(c.flags)); err != nil {
			t.Fatal(err)
		}
		env := &cli.Env{Environ: []string{c.variable + "=y"}}
		if err := to.RefuseMisplacedEndpoint(env, c.from, c.to); errors.Is(err, cli.ErrUsage) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
