package sources

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// RepoFlags are the flags of a command that uses a repository. Locate turns them into a Repo.
type RepoFlags struct {
	FlagSet *pflag.FlagSet // nil if the command has none of these flags; their variables still apply
	Deletes bool           // see Inputs
	Rules   StoredRules
	prefix  string   // of the flags
	used    []string // the settings that the command uses

	cmd        *cobra.Command
	byDefault  settings.DefaultRepository // zero if the user has named the repository
	configured string                     // the name of the repository that was located last, or ""
	savedBy    string                     // the context in the manifest that was opened last, or ""
	asked      bool                       // etcd was asked for its cluster ID
	running    string                     // cluster ID found by selectedCluster
	onlyReads  bool                       // the command reads a SOURCE, so the current context may select a cluster
	said       hint.Remarks               // two sources can be in one repository
}

// WithoutFlags returns what a command needs to list a repository if it has no flags for that.
func WithoutFlags() *RepoFlags { return &RepoFlags{used: append(accessSettings(), "trust")} }

// OfJob returns what a backup job needs, which has no flags for its repository.
func OfJob() *RepoFlags { return &RepoFlags{used: settings.RepositorySettings()} }

func accessSettings() []string {
	return slices.DeleteFunc(settings.RepositorySettings(), func(flag string) bool { return !settings.IsStoreFlag(flag) })
}

// use declares settings that the command uses.
func (f *RepoFlags) use(flags ...string) { f.used = append(f.used, flags...) }

// BindS3 defines the flags for access to a bucket. The flags of a second
// repository have a prefix.
func (f *RepoFlags) BindS3(cmd *cobra.Command, prefix string) {
	f.cmd, f.FlagSet, f.prefix = cmd, cmd.Flags(), prefix
	fs := f.FlagSet
	fs.String(prefix+"s3-endpoint", "", "URL of the S3 service (default AWS)")
	fs.String(prefix+"s3-region", "", "region of the bucket")
	fs.String(prefix+"s3-addressing", "auto", "where URLs contain the bucket name: path, dns (in the host name) or auto")
	fs.String(prefix+"s3-ca-file", "", "PEM file with the CA certificate of the S3 or Azure service")
	fs.Bool(prefix+"s3-insecure-skip-verify", false, "do not verify the certificate of the S3 or Azure service")
	fs.String(prefix+"s3-checksum", "auto", "checksum of uploads: auto, crc32c, sha256, md5, none")
	fs.String(prefix+"s3-sse", "", "server-side encryption: s3, kms:KEYID, or c:FILE with a customer key")
	fs.String(prefix+"s3-profile", "", "AWS profile to read credentials from, instead of any other source")
	fs.String(prefix+"s3-proxy", "", "proxy URL, or none; use env:NAME or file:PATH if the URL has a password (default from the environment)")
	fs.Duration(prefix+"s3-retry-for", store.DefaultRetryFor, "how long to retry a request after a transient failure")
	fs.Bool(prefix+"s3-assume-unlocked", false, "delete backups whose locks cannot be read, even in a bucket with versions")
	fs.String(prefix+"azure-endpoint", "", "URL of the Azure storage account, for another cloud or an emulator (default from AZURE_STORAGE_ACCOUNT)")
	for _, name := range accessSettings() {
		settings.Env(fs, prefix+name)
		f.use(name)
	}
	settings.Filled(fs, prefix+"s3-endpoint", prefix+"s3-ca-file", prefix+"s3-sse", prefix+"s3-profile", prefix+"azure-endpoint")
}

// BindIdentity defines the flag for the keys that decrypt backups.
func (f *RepoFlags) BindIdentity() {
	f.FlagSet.StringSlice("identity", nil, "file with the secret key that decrypts backups; may be repeated")
	settings.Env(f.FlagSet, "identity")
	settings.Filled(f.FlagSet, "identity")
	f.use("identity")
}

// BindEncryption defines the flag for the recipients of encrypted backups.
func (f *RepoFlags) BindEncryption() {
	f.FlagSet.StringSlice("encrypt-to", nil, "public key (from snapshot keygen) to encrypt for, or a file with such keys; may be repeated")
	settings.Env(f.FlagSet, "encrypt-to")
	settings.Filled(f.FlagSet, "encrypt-to")
	f.use("encrypt-to")
}

// BindTrust defines the flag for the public keys that must have signed a backup.
func (f *RepoFlags) BindTrust() {
	f.FlagSet.StringSlice("trust", nil, "trust only backups signed with this minisign public key, or with a key in this file; may be repeated")
	settings.Env(f.FlagSet, "trust")
	settings.Filled(f.FlagSet, "trust")
	f.use("trust")
}

// BindSigning defines the flags for the secret key that signs new backups.
func (f *RepoFlags) BindSigning() {
	f.FlagSet.String("sign-with", "", "file with a minisign secret key to sign stored backups and records")
	f.FlagSet.String("sign-password-file", "", "file with the password of the --sign-with key")
	settings.Env(f.FlagSet, "sign-with")
	settings.Env(f.FlagSet, "sign-password-file")
	settings.Filled(f.FlagSet, "sign-with", "sign-password-file")
	f.use("sign-with", "sign-password-file")
}

// BindInclude defines the flags for the files that are stored with a backup.
func (f *RepoFlags) BindInclude() {
	f.FlagSet.StringArray("include", nil, "file or directory to store with the backup; requires --encrypt-to; may be repeated")
	f.FlagSet.Bool("node-files", false, "store the files that a restore of this control plane needs, such as its PKI; requires --encrypt-to")
	settings.Filled(f.FlagSet, "include")
	f.use("include", "node-files")
}

// BindCompression defines the flag for the compression of backups.
func (f *RepoFlags) BindCompression(byDefault, note string) {
	f.FlagSet.String("compress", byDefault, "compression: none, zstd, or zstd:1 to zstd:22"+note)
	f.use("compress")
}

// BindSettings defines the flags for all settings of a configured repository.
func (f *RepoFlags) BindSettings(cmd *cobra.Command) {
	f.BindS3(cmd, "")
	f.BindIdentity()
	f.BindEncryption()
	f.BindTrust()
	f.BindSigning()
	f.BindInclude()
	f.BindKeep()
	f.BindCompression("", "")
}

// given reads the flags, which have got the values of their variables.
func (f *RepoFlags) given(env *cli.Env) Inputs {
	g := Inputs{Settings: settings.Layer{}, Rules: f.Rules, Deletes: f.Deletes}
	for _, name := range f.used {
		if f.FlagSet == nil || f.FlagSet.Lookup(f.prefix+name) == nil {
			g.Settings[name] = settings.Value{}
			if settings.IsStoreFlag(name) || isKeyFlag(name) { // the others have no variable
				g.Settings[name] = settings.VariableValue(name, env)
			}
			continue
		}
		flag, value := f.FlagSet.Lookup(f.prefix+name), settings.Value{}
		if flag.Value.String() != "" {
			value.FileSetting = settings.ValueOf(flag)
		}
		if flag.Changed {
			value.Origin.Source = settings.FromFlag
		} else if flag.Value.String() != flag.DefValue {
			value.Origin.Source = settings.FromVariable
		}
		g.Settings[name] = value
	}
	return g
}

// Unconfigured returns a location with the settings of the flags and the variables alone.
func (f *RepoFlags) Unconfigured(a *app.App, location string) (*Repo, error) {
	return f.given(a.Env).at(location)
}

// Storable checks the given settings, and returns them as a repository without a URL. from is the lowest origin that is stored.
func (f *RepoFlags) Storable(a *app.App, from settings.Source, unset []string) (stored settings.Repository, err error) {
	r, err := f.Unconfigured(a, "")
	if err != nil {
		return stored, err
	}
	_, recipients := r.ReadRecipients(a)
	_, identities := r.ReadIdentities(a)
	_, trusted := r.trusted(a)
	if !r.Keep.IsZero() {
		err = r.Keep.Validate()
	}
	if err := cmp.Or(recipients, identities, trusted, err, r.check()); err != nil {
		return stored, err
	}
	given := map[string]settings.FileSetting{}
	for name, s := range r.Settings {
		switch {
		case s.Origin.Source < from:
		case isKeepFlag(name) && (s.Values == nil || s.Values[0] == "0"):
			given[name] = settings.FileSetting{}
		case s.Values == nil:
			given[name] = settings.FileSetting{Values: []string{""}}
		default:
			given[name] = s.FileSetting
		}
	}
	stored.Settings, err = settings.RepositoryChanges(given, unset)
	return stored, err
}
