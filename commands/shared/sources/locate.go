package sources

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Locate returns a location with its settings, and tells the user which of them a path or a URL has got. See Merge.
func (f *RepoFlags) Locate(a *app.App, location string) (*Repo, error) {
	r, err := f.locate(a, f.given(a.Env), location)
	if err == nil {
		f.configured = r.Name
	}
	if err == nil && f.FlagSet != nil && f.FlagSet.Lookup("to-s3-endpoint") == nil && r.Name != "" {
		a.StoredAccess = nil
		for _, flag := range accessSettings() {
			a.StoredAccess = append(a.StoredAccess, r.storedArguments(flag)...)
		}
	}
	return r, err
}

func (f *RepoFlags) locate(a *app.App, given Inputs, location string) (*Repo, error) {
	if own := fromRestic(location); own != "" {
		return nil, cli.Usage(hint.With(fmt.Errorf("invalid location %s", location), "use: %s", own))
	}
	r, err := Merge(given, configurationOf(a), location)
	if errors.Is(err, errUnknownRepository) {
		err = cli.Usage(hint.With(err, "%s", UnknownRepositoryHint(a, slices.Sorted(maps.Keys(a.Global.File.Repositories)), r.Name)))
	}
	if err != nil {
		return nil, err
	}
	r.prefix = f.prefix
	for _, remark := range r.Remarks {
		if !slices.Contains(f.said, remark) {
			a.Say(remark)
		}
	}
	f.said = append(f.said, r.Remarks...)
	return r, nil
}

func configurationOf(a *app.App) Configuration { return configurationIn(a.Global.File, a.Env) }

func configurationIn(file *settings.File, env *cli.Env) Configuration {
	return Configuration{
		File: file, Variables: env,
		OfName: func(name string) *settings.File { return file.FileOfRepository(name, env) },
		IsMissing: func(path string) bool {
			_, err := os.Stat(path)
			return errors.Is(err, fs.ErrNotExist)
		},
	}
}

// fromRestic returns the location of a bucket that is written as for restic
// (s3:SERVER/BUCKET/PREFIX or s3:BUCKET/PREFIX), or "" for any other location.
func fromRestic(location string) string {
	rest, ok := strings.CutPrefix(location, "s3:")
	if !ok || strings.HasPrefix(rest, "/") { // s3://BUCKET, or a mistyped one
		return ""
	}
	scheme, address, isURL := strings.Cut(rest, "://")
	if !isURL {
		scheme, address = "https", rest
	}
	server, bucket, _ := strings.Cut(address, "/")
	withServer := fmt.Sprintf("s3://%s --s3-endpoint %s://%s", store.WithSlash(bucket), scheme, server)
	switch {
	case isURL || strings.ContainsAny(server, ".:"):
		return withServer
	case bucket == "":
		return "s3://" + store.WithSlash(address)
	}
	return fmt.Sprintf("s3://%s if %s is a bucket, or %s if it is a server", store.WithSlash(address), server, withServer)
}
