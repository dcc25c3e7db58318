package sources

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/files/regular"
)

// settleTime is how long new settings must last before they count. A file that is being written can be valid, but incomplete.
const settleTime = 500 * time.Millisecond

// Watch notices when the configuration file or a key file changes the settings of a repository, or the context of its cluster.
type Watch struct {
	a        *app.App
	given    Inputs
	location string

	mu       sync.Mutex
	inUse    *Repo
	newest   *Repo          // the last valid settings
	file     *settings.File // from which newest comes
	rejected *Repo          // settings with an invalid key; decrypting a signing key is too slow to repeat
	warning  string         // the last one

	global  *settings.Flags // the last valid connection settings
	isMoved bool            // global is not in use yet
}

// Watch begins with the result of Locate for a location, whose keys must have been read.
func (f *RepoFlags) Watch(a *app.App, location string, located *Repo) *Watch {
	return &Watch{a: a, given: f.given(a.Env), location: location, inUse: located, newest: located, file: a.Global.File, global: new(a.Global)}
}

// HasChanged reads the files, and reports whether the settings in use are outdated. A missing or invalid file changes nothing.
func (w *Watch) HasChanged() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := cmp.Or(w.update(), w.updateConnection())
	if err == nil {
		w.warning = ""
	} else if err.Error() != w.warning {
		w.warning = err.Error()
		w.a.Warn("keeping the previous settings of %s: %v", w.location, err)
	}
	return w.newest != w.inUse || w.isMoved
}

// IsMoved reports whether HasChanged has found a new connection.
func (w *Watch) IsMoved() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.isMoved
}

// Adopt returns the newest settings, and makes their file and their connection those of the command. Nothing else may use the command meanwhile.
func (w *Watch) Adopt() *Repo {
	if w.HasChanged() {
		if w.isMoved {
			w.a.Reconnect(w.global)
			w.isMoved = false
		}
		w.inUse, w.a.Global.File = w.newest, w.file
		for _, remark := range w.inUse.Remarks {
			w.a.Say(remark)
		}
	}
	return w.inUse
}

// update sets newest if the files have other settings, and these are valid.
func (w *Watch) update() error {
	first, _, err := w.read()
	if err != nil || first.isSame(w.newest) || first.isSame(w.rejected) {
		return err
	}
	time.Sleep(settleTime)
	r, file, err := w.read()
	if err != nil || r.isSame(w.newest) {
		return err
	}
	_, recipients := r.ReadRecipients(w.a)
	_, signing := r.ReadSigning(w.a)
	if err := cmp.Or(recipients, signing); err != nil {
		w.rejected = r
		return err
	}
	w.newest, w.file, w.rejected = r, file, nil
	return nil
}

// updateConnection sets global if the context has other settings, and these are valid.
func (w *Watch) updateConnection() error {
	read := func() (*settings.Flags, error) {
		file, err := w.load()
		if err != nil {
			return nil, err
		}
		return w.global.FollowContext(file, w.a.Env)
	}
	if first, err := read(); first == nil {
		return err
	}
	time.Sleep(settleTime)
	next, err := read()
	if next != nil {
		w.global, w.isMoved = next, true
	}
	return err
}

func (w *Watch) load() (*settings.File, error) {
	file, err := settings.Load(w.a.Global.ConfigFile, w.a.Env)
	if err == nil && w.file.Path != "" && file.Path != w.file.Path { // the next default file is no substitute
		_, err = os.Stat(w.file.Path)
	}
	return file, err
}

// read returns the settings that a start would get now. A key file that is missing, or is a pipe, keeps its last content.
func (w *Watch) read() (*Repo, *settings.File, error) {
	file, err := w.load()
	if err != nil {
		return nil, nil, err
	}
	c := configurationIn(file, w.a.Env)
	isMissing := c.IsMissing
	c.IsMissing = func(path string) bool { return w.newest.keyFiles[path] == nil && isMissing(path) }
	r, err := Merge(w.given, c, w.location)
	if err != nil {
		return nil, nil, err
	}
	if r.Name == "" && w.newest.Name != "" {
		return nil, nil, fmt.Errorf("the settings of @%s no longer apply to it", w.newest.Name)
	}
	for _, path := range slices.Concat(r.EncryptTo, r.Trust, []string{r.SignWith, r.SignPasswordFile}) {
		if content, err := regular.ReadFile(path, cli.MaxSecretFile); err == nil {
			r.keyFiles[path] = content
		} else if content := w.newest.keyFiles[path]; content != nil {
			r.keyFiles[path] = content
		}
	}
	return r, file, nil
}

// isSame reports whether two repositories have the same location, settings and keys. other can be nil.
func (r *Repo) isSame(other *Repo) bool {
	sameValues := func(a, b settings.Value) bool { return slices.Equal(a.Values, b.Values) }
	return other != nil && r.Path == other.Path && maps.EqualFunc(r.Settings, other.Settings, sameValues) &&
		maps.EqualFunc(r.keyFiles, other.keyFiles, bytes.Equal)
}
