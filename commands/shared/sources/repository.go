package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// RepoFlags are the flags of commands that use a repository.
type RepoFlags struct {
	store.Options
	encryptTo []string
	identity  []string
	signFlags
	includeFlags
	Deletes   bool // the command deletes backups even without rules in Retention
	Retention KeepFlags
	FlagSet   *pflag.FlagSet
	prefix    string // of the flags

	cmd       *cobra.Command
	byDefault settings.DefaultRepository // zero if the user has named the repository
	asked     bool                       // etcd was asked for its cluster ID
	running   string                     // cluster ID found by selectedCluster
	named     bool                       // @NAME has given its settings
	inherited *inheritance               // nil unless a URL has named a configured repository
	onlyReads bool                       // the command reads a SOURCE, so the current context may select a cluster
}

// BindS3 defines the flags for access to a bucket. The flags of a second
// repository have a prefix.
func (f *RepoFlags) BindS3(cmd *cobra.Command, prefix string) {
	f.cmd, f.FlagSet, f.prefix = cmd, cmd.Flags(), prefix
	o, fs := &f.Options, f.FlagSet
	fs.StringVar(&o.Endpoint, prefix+"s3-endpoint", "", "URL of the S3 service (default AWS)")
	fs.StringVar(&o.Region, prefix+"s3-region", "", "region of the bucket")
	fs.StringVar(&o.Addressing, prefix+"s3-addressing", "auto", "where URLs contain the bucket name: path, dns (in the host name) or auto")
	fs.StringVar(&o.CAFile, prefix+"s3-ca-file", "", "PEM file with the CA certificate of the S3 or Azure service")
	fs.BoolVar(&o.InsecureSkipVerify, prefix+"s3-insecure-skip-verify", false, "do not verify the certificate of the S3 or Azure service")
	fs.StringVar(&o.Checksum, prefix+"s3-checksum", "auto", "checksum of uploads: auto, crc32c, sha256, md5, none")
	fs.StringVar(&o.SSE, prefix+"s3-sse", "", "server-side encryption: s3, kms:KEYID, or c:FILE with a customer key")
	fs.StringVar(&o.Profile, prefix+"s3-profile", "", "AWS profile to read credentials from, instead of any other source")
	fs.StringVar(&o.Proxy, prefix+"s3-proxy", "", "proxy URL, or none; use env:NAME or file:PATH if the URL has a password (default from the environment)")
	fs.DurationVar(&o.RetryFor, prefix+"s3-retry-for", store.DefaultRetryFor, "how long to retry a request after a transient failure")
	fs.BoolVar(&o.AssumeUnlocked, prefix+"s3-assume-unlocked", false, "delete backups whose locks cannot be read, even in a bucket with versions")
	fs.StringVar(&o.AzureEndpoint, prefix+"azure-endpoint", "", "URL of the Azure storage account, for another cloud or an emulator (default from AZURE_STORAGE_ACCOUNT)")
	settings.Env(fs, prefix+"azure-endpoint")
	for _, name := range []string{"endpoint", "region", "addressing", "ca-file", "insecure-skip-verify", "checksum", "sse", "profile", "proxy", "retry-for", "assume-unlocked"} {
		settings.Env(fs, prefix+"s3-"+name)
	}
	settings.Filled(fs, prefix+"s3-endpoint", prefix+"s3-ca-file", prefix+"s3-sse", prefix+"s3-profile", prefix+"azure-endpoint")
}

// BindIdentity defines the flag for the keys that decrypt backups.
func (f *RepoFlags) BindIdentity() {
	f.FlagSet.StringSliceVar(&f.identity, "identity", nil, "file with an age identity to decrypt backups; may be repeated")
	settings.Env(f.FlagSet, "identity")
	settings.Filled(f.FlagSet, "identity")
}

// BindEncryption defines the flag for the recipients of encrypted backups.
func (f *RepoFlags) BindEncryption() {
	f.FlagSet.StringSliceVar(&f.encryptTo, "encrypt-to", nil, "age recipient (from snapshot keygen) to encrypt for, or a file with recipients; may be repeated")
	settings.Env(f.FlagSet, "encrypt-to")
	settings.Filled(f.FlagSet, "encrypt-to")
}

// BindSettings defines the flags for all settings of a configured repository.
func (f *RepoFlags) BindSettings(cmd *cobra.Command) {
	f.BindS3(cmd, "")
	f.BindIdentity()
	f.BindEncryption()
	f.BindTrust()
	f.BindSigning()
	f.BindInclude()
	f.Retention.Bind(cmd.Flags())
	f.FlagSet.String("compress", "", "compression: none, zstd, or zstd:1 to zstd:22")
}

// checkCompression validates the compression of a repository, after BindSettings.
func (f *RepoFlags) checkCompression() error {
	_, err := codec.ParseCompression(f.FlagSet.Lookup("compress").Value.String())
	return err
}

// CheckRepositories validates the settings of all configured repositories. Other
// commands validate only the settings of the repository that they use.
func CheckRepositories(file *settings.File) error {
	for _, name := range slices.Sorted(maps.Keys(file.Repositories)) {
		var f RepoFlags
		f.BindSettings(&cobra.Command{})
		stored := file.Repositories[name].Settings
		for _, flag := range slices.Sorted(maps.Keys(stored)) {
			if err := cmp.Or(settings.FillFrom(f.FlagSet, flag, stored[flag]), f.Check()); err != nil {
				return badRepositorySetting(file, name, flag, err)
			}
			if policy := f.Retention.Rules(); !policy.IsZero() && policy.Validate() != nil {
				return badRepositorySetting(file, name, flag, errors.New("want a number that is not negative"))
			}
		}
		if err := f.checkCompression(); err != nil {
			return badRepositorySetting(file, name, "compress", err)
		}
	}
	return nil
}

func badRepositorySetting(file *settings.File, name, flag string, err error) error {
	return cli.Usage(text.Fault(fmt.Errorf("configuration file %s: line %d: repository %s: %s: %w",
		file.Path, file.Repositories[name].Settings[flag].Line, name, settings.RepositoryKey(flag), err)))
}

// Locate resolves @NAME to the repository's location and takes its settings
// from the configuration file where no flag or variable gave one. Its URL gets some of them, see inherit.
func (f *RepoFlags) Locate(a *app.App, location string) (string, error) {
	if own := fromRestic(location); own != "" {
		return "", cli.Usage(hint.With(fmt.Errorf("invalid location %s", location), "use: %s", own))
	}
	f.disinherit(location)
	rest, named := strings.CutPrefix(location, "@")
	if !named {
		return location, f.inherit(a, location)
	}
	f.named = true
	name, below, _ := strings.Cut(rest, "/")
	file := a.Global.File.FileOfRepository(name, a.Env)
	name = file.RepositoryName(name)
	repository, ok := file.Repositories[name]
	if !ok {
		names := slices.Sorted(maps.Keys(a.Global.File.Repositories))
		return "", cli.Usage(hint.With(fmt.Errorf("repository @%s is not in the configuration file", name), "%s",
			UnknownRepositoryHint(a, names, name)))
	}
	for _, flag := range slices.Sorted(maps.Keys(repository.Settings)) {
		if flag == "max-size" && f.FlagSet.Lookup("keep-last") == nil {
			continue // the setting is a retention rule, but --max-size of snapshot archive is the size of a segment
		}
		if err := settings.FillFrom(f.FlagSet, f.prefix+flag, repository.Settings[flag]); err != nil {
			return "", badRepositorySetting(file, name, flag, err)
		}
	}
	return store.WithSlash(repository.URL) + below, nil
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

// OpenStore opens the repository at a location that locate has resolved.
func (f *RepoFlags) OpenStore(ctx context.Context, a *app.App, location string) (store.Store, error) {
	opts := f.Options
	opts.FlagPrefix, opts.Getenv = f.prefix, a.Getenv
	if opts.Region == "" {
		opts.Region = cmp.Or(a.Getenv("AWS_REGION"), a.Getenv("AWS_DEFAULT_REGION"))
	}
	if opts.Endpoint == "" {
		opts.Endpoint = cmp.Or(a.Getenv("AWS_ENDPOINT_URL_S3"), a.Getenv("AWS_ENDPOINT_URL"))
	}
	var err, jobErr error
	opts.Fallback, jobErr = f.jobAccess(a, location)
	if opts.Fallback != nil {
		opts.FallbackFile = jobVariablesFile(a)
	}
	opts.Proxy, err = proxyURL(opts.Proxy, a.Env, opts.Fallback)
	if err != nil {
		return nil, cli.Usage(fmt.Errorf("--s3-proxy: %w", err))
	}
	if opts.InsecureSkipVerify && store.IsRemote(location) {
		a.Remind("--%ss3-insecure-skip-verify: the certificate of the S3 service is not verified; anyone on the network path can read and change backups", f.prefix)
	}
	var once sync.Once
	opts.Retrying = func(err error) {
		once.Do(func() { a.Note("retrying for up to %s: %v", output.Duration(opts.RetryFor), err) })
	}
	opts.MetadataEndpoint = a.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")
	opts.MetadataDisabled = strings.EqualFold(a.Getenv("AWS_EC2_METADATA_DISABLED"), "true")
	signing, err := f.ReadSigning(a)
	if err != nil {
		return nil, err
	}
	s, err := store.Open(ctx, location, opts)
	if errors.Is(err, store.ErrConfig) {
		err = settings.ExplainIgnoredJob(err, jobErr)
	}
	if err != nil {
		return nil, StoreKind(err)
	}
	return signing.Repository(s), nil
}

// StoreKind marks configuration errors of backups and stores as usage errors.
func StoreKind(err error) error {
	if errors.Is(err, store.ErrConfig) || errors.Is(err, snapshot.ErrOptions) {
		return cli.Usage(err)
	}
	return err
}

// Unreachable gives an error of a command that judges a repository its exit code:
// a repository that cannot be read has no verdict.
func Unreachable(err error) error {
	if err == nil || errors.Is(err, cli.ErrUsage) || errors.Is(err, cli.ErrVerdict) {
		return err
	}
	if err := StoreKind(err); errors.Is(err, cli.ErrUsage) {
		return err
	}
	return cli.CannotTell(err)
}

// RunsDir returns the folder in which runs record that they are active.
func RunsDir(a *app.App) string { return filepath.Join(a.StateDir(), "runs") }

// Storable checks the typed flags, and returns them as a repository without a URL.
func (f *RepoFlags) Storable(a *app.App, unset []string) (r settings.Repository, err error) {
	if _, err := f.ReadRecipients(a); err != nil {
		return r, err
	}
	if _, err := f.ReadIdentities(a); err != nil {
		return r, err
	}
	if _, err := f.trusted(a); err != nil {
		return r, err
	}
	if err := cmp.Or(f.checkCompression(), f.Check()); err != nil {
		return r, err
	}
	if policy := f.Retention.Rules(); !policy.IsZero() {
		if err := policy.Validate(); err != nil {
			return r, err
		}
	}
	r.Settings, err = settings.RepositoryChanges(f.FlagSet, unset)
	return r, err
}

// RefuseMisplacedEndpoint checks the flags of a second repository, at the location to. An endpoint that was typed for the first
// one, and fits only the second, would be ignored, and the backups would go to the public cloud.
func (f *RepoFlags) RefuseMisplacedEndpoint(env *cli.Env, from, to string) error {
	flag := settings.EndpointFlag(to)
	isMisplaced := flag != settings.EndpointFlag(from) && f.FlagSet.Changed(flag)
	if !isMisplaced || isSet(f.lookup(flag)) || settings.StoreVariable(env, to, flag) != "" {
		return nil
	}
	return cli.Usage(hint.With(fmt.Errorf("--%s applies to FROM, which is another kind of store", flag), "for TO, use --%s%s", f.prefix, flag))
}

// WarnIfTargetIsAWS prepares the flags of a second repository. If the source is at another S3 service, opening a target
// without an endpoint prints a warning: the user may expect both to be at that service.
func (f *RepoFlags) WarnIfTargetIsAWS(a *app.App, from *Source, to Target) {
	source := from.Store
	if from.Single != nil {
		source = from.Single.Store
	}
	endpoint := store.AccessOf(source).Endpoint
	if endpoint == "" || strings.Contains(endpoint, "amazonaws.com") || settings.EndpointFlag(from.Path) != "s3-endpoint" {
		return
	}
	f.DefaultsToAWS = func() {
		a.Remind("the target %s is at AWS, because it has no endpoint of its own; to copy within the store of the source, add --%ss3-endpoint %s", to.Text, f.prefix, endpoint)
	}
}

// ReadSelected reads a repository. Of several clusters, it reads only the one that the user has selected, if any.
func (f *RepoFlags) ReadSelected(ctx context.Context, a *app.App, repo store.Store, cluster string) (*repository.Contents, error) {
	found, err := repository.ReadContents(ctx, repo, cluster)
	if found == nil || (!f.onlyReads && !a.Global.ClusterTyped()) {
		return found, err
	}
	several, ok := errors.AsType[*repository.AmbiguousError](repository.OneCluster(found.Backups))
	if !ok {
		return found, err
	}
	if l, listErr := repository.ReadListing(ctx, repo, ""); listErr == nil {
		several.Succession, _ = l.Succession(ctx) // without it, the user must name the cluster
	}
	cluster, askErr := f.selectedCluster(ctx, a, several, time.Time{})
	if cluster == "" {
		if !f.onlyReads {
			a.Note("listing the backups of all clusters")
		}
		return found, cmp.Or(askErr, err)
	}
	return repository.ReadContents(ctx, repo, cluster)
}
