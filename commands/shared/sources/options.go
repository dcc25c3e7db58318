package sources

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Options are the settings of a repository, except its URL.
type Options struct {
	Access store.Options
	Keep   retention.Policy

	EncryptTo, Identity, Trust []string
	SignWith, SignPasswordFile string

	Compress  string
	Include   []string
	NodeFiles bool
}

// fields returns the field of each setting, by the name of its flag.
func (o *Options) fields() map[string]any {
	a, k := &o.Access, &o.Keep
	return map[string]any{
		"s3-endpoint": &a.Endpoint, "s3-region": &a.Region, "s3-addressing": &a.Addressing, "s3-ca-file": &a.CAFile,
		"s3-insecure-skip-verify": &a.InsecureSkipVerify, "s3-checksum": &a.Checksum, "s3-sse": &a.SSE, "s3-profile": &a.Profile,
		"s3-proxy": &a.Proxy, "s3-retry-for": &a.RetryFor, "s3-assume-unlocked": &a.AssumeUnlocked, "azure-endpoint": &a.AzureEndpoint,

		"keep-last": &k.Last, "keep-hourly": &k.Hourly, "keep-daily": &k.Daily, "keep-weekly": &k.Weekly, "keep-monthly": &k.Monthly,
		"keep-yearly": &k.Yearly, "keep-within": (*keepDuration)(&k.Within), "keep-log": (*keepDuration)(&k.Log),
		"max-size": (*flagvalue.Bytes)(&k.MaxSize), "keep-by-member": &k.ByMember,

		"encrypt-to": &o.EncryptTo, "identity": &o.Identity, "trust": &o.Trust, "sign-with": &o.SignWith, "sign-password-file": &o.SignPasswordFile,
		"compress": &o.Compress, "include": &o.Include, "node-files": &o.NodeFiles,
	}
}

// set parses the value of a setting. Its error never contains a secret.
func (o *Options) set(name string, value settings.FileSetting) error {
	if err := settings.RefuseKey(strings.Join(value.Values, ",")); err != nil {
		return err
	}
	return settings.ParseInto(o.fields()[name], value)
}

// CheckRepositories validates the settings of all configured repositories. Other
// commands validate only the settings of the repository that they use.
func CheckRepositories(file *settings.File) error {
	for _, name := range slices.Sorted(maps.Keys(file.Repositories)) {
		var o Options
		stored := file.Repositories[name].Settings
		for _, flag := range slices.Sorted(maps.Keys(stored)) {
			if err := cmp.Or(o.set(flag, stored[flag]), o.check()); err != nil {
				return badRepositorySetting(file, name, flag, err)
			}
		}
	}
	return nil
}

// check validates the values that need no file.
func (o *Options) check() error {
	_, err := codec.ParseCompression(o.Compress)
	if !o.Keep.IsZero() && o.Keep.Validate() != nil {
		err = errors.New("want a number that is not negative")
	}
	keys := slices.DeleteFunc(slices.Clone(o.EncryptTo), func(value string) bool { return !isRecipient(value) })
	return cmp.Or(err, codec.CheckRecipients(keys), o.Access.Check())
}

func badRepositorySetting(file *settings.File, name, flag string, err error) error {
	return cli.Usage(text.Fault(fmt.Errorf("configuration file %s: line %d: repository %s: %s: %w",
		file.Path, file.Repositories[name].Settings[flag].Line, name, settings.RepositoryKey(flag), err)))
}
