package sources

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// EditConfigAt changes a configuration file, and returns its new settings.
func EditConfigAt(ctx context.Context, a *app.App, path string, apply func(*settings.Edit) error) (file *settings.File, changed bool, err error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	unlock, err := a.LockConfig(ctx)
	if err != nil {
		return nil, false, err
	}
	defer unlock()
	before, err := regular.ReadFile(path, text.MaxFileSize)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, false, fmt.Errorf("read configuration file: %w", err)
	}
	edit, err := settings.NewEdit(path, before)
	if err == nil {
		err = apply(edit)
	}
	if err != nil {
		return nil, false, cli.Usage(err)
	}
	after, err := edit.Content()
	if err != nil || bytes.Equal(before, after) {
		return edit.File, false, err
	}
	if err = writeConfig(path, after); err != nil {
		err = fmt.Errorf("write configuration file %s: %w", path, err)
	}
	if errors.Is(err, fs.ErrPermission) {
		err = hint.With(err, "use sudo, or name a file of your own with --config")
	}
	return edit.File, true, err
}

// writeConfig replaces the file atomically. A new file is private. An existing one keeps its
// mode and its owner, because the jobs of another user may read it.
func writeConfig(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	mode := fs.FileMode(0o600)
	if info, err := os.Stat(path); err == nil {
		mode = info.Mode().Perm()
	}
	return wholefile.Rewrite(path, content, mode)
}

// StorableURL checks the location of a repository, and returns it as the configuration file stores it.
func StorableURL(a *app.App, location string) (_ string, err error) {
	if store.IsRemote(location) {
		err = checkBucketURL(a, location)
	} else {
		location, err = absoluteFolder(location)
	}
	return store.WithSlash(location), err
}

// ShownURL returns the URL of a repository without credentials.
func ShownURL(r settings.Repository) string {
	if filepath.IsAbs(r.URL) {
		return r.URL
	}
	return etcd.Shown([]string{r.URL})[0]
}

// checkBucketURL checks the URL of a repository without contacting the store.
func checkBucketURL(a *app.App, location string) error {
	l, err := store.Parse(location)
	if err != nil {
		return err
	}
	warning, err := l.CheckName()
	if warning != "" {
		a.Warn("%s", warning)
	}
	return err
}

// absoluteFolder checks the folder of a repository, which need not exist, and returns its absolute path.
func absoluteFolder(location string) (string, error) {
	if strings.HasPrefix(location, "@") || store.BeginsLikeURL(location) {
		return "", errors.New("invalid URL: want a directory or s3://BUCKET/PREFIX/")
	}
	if location == "-" {
		return "", hint.With(errors.New("invalid repository -: want a directory or s3://BUCKET/PREFIX/"), "only snapshot save can write to standard output; for a directory with that name, write ./-")
	}
	if err := store.CheckPath(location); err != nil {
		return "", err
	}
	if info, err := os.Stat(location); (err == nil && !info.IsDir()) || errors.Is(err, syscall.ENOTDIR) {
		return "", hint.With(fmt.Errorf("%s is not a directory", location), "name a directory or s3://BUCKET/PREFIX/; the first save creates the directory")
	}
	return filepath.Abs(location)
}
