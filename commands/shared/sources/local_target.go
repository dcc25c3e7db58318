package sources

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// RefuseLocalTarget returns a usage error for a target that is meant as a bucket, but would be in the working directory.
func (f *RepoFlags) RefuseLocalTarget(text string) error {
	if text == "-" || strings.HasPrefix(text, "@") || filepath.IsAbs(text) || fromRestic(text) != "" || store.IsRemote(text) || store.CheckPath(text) != nil {
		return nil
	}
	remote := regexp.MustCompile(`^[A-Za-z][\w.@-]+:`).FindString(text) // as for rclone or scp
	path := strings.TrimPrefix(filepath.ToSlash(text[len(remote):]), "./")
	for _, kind := range []struct{ flag, scheme string }{{"s3-endpoint", "s3://"}, {"azure-endpoint", "azblob://"}} {
		if f.FlagSet.Changed(f.prefix + kind.flag) {
			return cli.Usage(hint.With(fmt.Errorf("--%s%s requires a bucket, but %s is a path in the working directory", f.prefix, kind.flag, text),
				"for the bucket, write %s%s; for the path, omit the flag", kind.scheme, path))
		}
	}
	isRemoteFolder := remote != "" && regexp.MustCompile(`^[A-Za-z].*/$`).MatchString(path) // a time of day has a colon, too
	if _, err := os.Stat(text); err != nil && isRemoteFolder {
		return cli.Usage(hint.With(fmt.Errorf("%s would be a new directory in the working directory", text),
			"for a bucket, write s3://%s, and add --%ss3-endpoint; for a directory with this name, write ./%s", path, f.prefix, text))
	}
	return nil
}

// RefuseMisplacedEndpoint checks the flags of a second repository, at the location to. An endpoint that was typed for the first
// one, and fits only the second, would be ignored, and the backups would go to the public cloud.
func (f *RepoFlags) RefuseMisplacedEndpoint(env *cli.Env, from, to string) error {
	flag := settings.EndpointFlag(to)
	isMisplaced := flag != settings.EndpointFlag(from) && f.FlagSet.Changed(flag)
	if !isMisplaced || f.given(env).Settings[flag].Origin.Source != settings.FromDefault || settings.StoreVariable(env, to, flag) != "" {
		return nil
	}
	return cli.Usage(hint.With(fmt.Errorf("--%s applies to FROM, which is another kind of store", flag), "for TO, use --%s%s", f.prefix, flag))
}

// WarnIfTargetIsAWS prepares a second repository. If the source is at another S3 service, opening a target
// without an endpoint prints a warning: the user may expect both to be at that service.
func (r *Repo) WarnIfTargetIsAWS(a *app.App, from *Source, to Target) {
	source := from.Store
	if from.Single != nil {
		source = from.Single.Store
	}
	endpoint := store.AccessOf(source).Endpoint
	if endpoint == "" || strings.Contains(endpoint, "amazonaws.com") || settings.EndpointFlag(from.Path) != "s3-endpoint" {
		return
	}
	r.Access.DefaultsToAWS = func() {
		a.Remind("the target %s is at AWS, because it has no endpoint of its own; to copy within the store of the source, add --%ss3-endpoint %s", to.Text, r.prefix, endpoint)
	}
}
