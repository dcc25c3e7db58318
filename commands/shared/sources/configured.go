package sources

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// inheritance is what the flags have taken from a configured repository that the user has named by its URL.
type inheritance struct {
	from   settings.Repository
	before *RepoFlags
}

// isKeyFlag reports whether a flag names keys for encryption or signatures.
func isKeyFlag(flag string) bool {
	return flag == "identity" || flag == "encrypt-to" || isSigningFlag(flag)
}

func isSigningFlag(flag string) bool {
	return flag == "trust" || flag == "sign-with" || flag == "sign-password-file"
}

// contains reports whether location is a repository, or a cluster, a backup or a moment in it. Any other folder
// below it is a repository of its own.
func contains(r settings.Repository, location string) bool {
	ref, _ := parseRef(location, time.Time{}) // the moment does not matter
	return location != "" && (r.IsAt(location) || r.IsAt(ref.Location))
}

// inherit gives a URL the access settings and the keys of the configured repository that it names. Rules for deleting
// apply only to @NAME. A command that deletes inherits only keys, so a command line never starts to delete in another place.
func (f *RepoFlags) inherit(a *app.App, location string) error {
	if f.named || f.inherited != nil || a.Global.File == nil {
		return nil
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(a.Global.File.Repositories)) {
		if contains(a.Global.File.Repositories[name], location) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	name, r, before := names[0], a.Global.File.Repositories[names[0]], *f
	f.inherited = &inheritance{r, &before}
	if len(names) > 1 {
		f.noteNotInherited(a, names, "several configured repositories have this URL")
		return nil
	}
	if flag := f.otherPlace(a, r); flag != "" {
		f.noteNotInherited(a, names, "a flag or a variable names another "+flag[strings.LastIndex(flag, "-")+1:])
		return nil
	}
	deletes := f.Deletes || !f.Retention.Rules().IsZero()
	// The keys for signatures must fit each other, so all of them are inherited or none.
	signs := before.signWith == "" && len(before.trust) == 0 && f.canSignAs(a, name, r)
	var taken []string
	for _, setting := range slices.Sorted(maps.Keys(r.Settings)) {
		flag := f.lookup(setting)
		switch {
		case flag == nil, !isKeyFlag(setting) && !settings.IsStoreFlag(setting), isSet(flag):
			continue
		case isSigningFlag(setting) && !signs:
			continue
		case deletes && settings.IsEndpointFlag(setting) && strings.Contains(r.URL, "://") && f.given(a, r, setting) == "":
			return cli.Guard(hint.With(fmt.Errorf("refusing to delete in %s: only the configured repository @%s names its endpoint", r.URL, name),
				"write @%s in place of the URL, which also applies its --keep-* rules; or add --%s", name, setting))
		case deletes && settings.IsStoreFlag(setting):
			continue
		}
		if err := settings.FillFrom(f.FlagSet, flag.Name, r.Settings[setting]); err != nil {
			return badRepositorySetting(a.Global.File, name, setting, err)
		}
		if setting == "identity" && areMissing(f.identity) { // a node that only saves does not keep the secret key
			a.Note("the secret key of @%s is not on this machine: %s", name, strings.Join(f.identity, ", "))
			f.identity = nil
			continue
		}
		taken = append(taken, setting)
	}
	if len(taken) > 0 {
		a.Note("using these settings of @%s, which has this URL: %s", name, strings.Join(taken, ", "))
	}
	return nil
}

// canSignAs reports whether this machine has what the command needs to sign for a repository, and warns if not.
func (f *RepoFlags) canSignAs(a *app.App, name string, r settings.Repository) bool {
	if f.lookup("sign-with") == nil {
		return true
	}
	saves := f.lookup("encrypt-to") != nil
	if saves && len(r.Settings["trust"].Values) > 0 && len(r.Settings["sign-with"].Values) == 0 {
		a.Warn("@%s has no key to sign with, so it will not trust this backup", name)
		return false
	}
	for _, path := range slices.Concat(r.Settings["sign-with"].Values, r.Settings["sign-password-file"].Values) {
		if areMissing([]string{path}) {
			a.Warn("%s is not on this machine, so this command neither signs nor checks signatures; @%s may ignore what it stores", path, name)
			return false
		}
	}
	return true
}

// areMissing reports whether none of the files exists.
func areMissing(paths []string) bool {
	for _, path := range paths {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	return len(paths) > 0
}

// lookup returns the flag for a setting, or nil if the command does not have it.
func (f *RepoFlags) lookup(setting string) *pflag.Flag { return f.FlagSet.Lookup(f.prefix + setting) }

func isSet(flag *pflag.Flag) bool { return flag.Changed || flag.Value.String() != flag.DefValue }

// given returns the value that a flag or any variable gives to a setting of the command, or "".
func (f *RepoFlags) given(a *app.App, r settings.Repository, setting string) string {
	if flag := f.lookup(setting); isSet(flag) {
		return flag.Value.String()
	}
	return settings.StoreVariable(a.Env, r.URL, setting)
}

// selectsPlace reports whether a setting decides which objects a URL means.
func selectsPlace(setting string) bool {
	return settings.IsEndpointFlag(setting) || setting == "s3-profile"
}

// otherPlace returns the setting with which a flag or a variable selects another store than that of a repository, or "". A
// variable for a setting that the repository lacks applies to @NAME, too.
func (f *RepoFlags) otherPlace(a *app.App, r settings.Repository) string {
	if !strings.Contains(r.URL, "://") {
		return ""
	}
	for _, setting := range settings.RepositorySettings() {
		if !selectsPlace(setting) || f.lookup(setting) == nil {
			continue
		}
		given, own := f.given(a, r, setting), strings.Join(r.Settings[setting].Values, ",")
		if own == "" && !f.lookup(setting).Changed {
			continue
		}
		own = cmp.Or(own, settings.StoreVariable(a.Env, r.URL, setting))
		if given != "" && strings.TrimSuffix(given, "/") != strings.TrimSuffix(own, "/") {
			return setting
		}
	}
	return ""
}

// noteNotInherited says why a URL does not get the settings of repositories. It is a warning if that leaves a backup unencrypted.
func (f *RepoFlags) noteNotInherited(a *app.App, names []string, reason string) {
	encrypted := slices.ContainsFunc(names, func(name string) bool {
		return len(a.Global.File.Repositories[name].Settings["encrypt-to"].Values) > 0
	})
	text := fmt.Sprintf("not using the settings of @%s, because %s", strings.Join(names, " or @"), reason)
	if encrypted && f.lookup("encrypt-to") != nil && len(f.encryptTo) == 0 {
		a.Warn("%s; the backup is not encrypted", text)
		return
	}
	a.Note("%s", text)
}

// disinherit takes inherited settings back if location is somewhere else, as the second SOURCE of a command can be.
func (f *RepoFlags) disinherit(location string) {
	if f.inherited == nil || contains(f.inherited.from, location) {
		return
	}
	before := f.inherited.before
	f.Options, f.encryptTo, f.identity, f.signFlags, f.inherited = before.Options, before.encryptTo, before.identity, before.signFlags, nil
}
