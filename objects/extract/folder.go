package extract

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// The folders of an extract, in the order in which they are applied.
const (
	clusterStep   = "00-cluster"
	customStep    = "05-custom" // custom objects without a namespace, whose definitions must be established first
	namespaceStep = "10-"
	createStep    = "20-"         // objects that server-side apply does not accept
	webhookStep   = "90-webhooks" // what would call into the restored workloads
)

// folder is the target of an extract. Below it, no link is followed.
type folder struct {
	path    string
	dir     *dirfd.Dir
	perm    fs.FileMode // of the files
	meter   *freespace.Meter
	created bool
	made    map[string]bool // the folders in it that this run has made
}

// dirPerm returns the mode of the folders. The name of a file may be a token.
func dirPerm(files fs.FileMode) fs.FileMode { return files | files&0o444>>2 }

// openFolder opens or creates an empty folder.
func openFolder(ctx context.Context, path string, perm fs.FileMode) (*folder, error) {
	err := os.Mkdir(path, dirPerm(perm))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	f := &folder{path: path, perm: perm, meter: freespace.NewMeter(ctx, path), created: err == nil, made: make(map[string]bool)}
	f.dir, err = dirfd.Open(path)
	if err != nil {
		return nil, err
	}
	names, err := f.dir.Names()
	if err == nil && len(names) > 0 {
		err = hint.With(fmt.Errorf("%s: %w", path, errNotEmpty), "choose a directory that is empty or does not exist")
	}
	if err != nil {
		return nil, errors.Join(err, f.dir.Close())
	}
	return f, nil
}

// close closes the folder. After a failure it removes what was written, and nothing that
// another run has written at the same time.
func (f *folder) close(failed bool) (err error) {
	if !failed {
		return f.dir.Close()
	}
	for name := range f.made {
		err = errors.Join(err, f.dir.RemoveAll(name))
	}
	err = errors.Join(err, f.dir.Close())
	if f.created {
		err = errors.Join(err, dirfd.RemoveFolder(f.path))
	}
	return err
}

// write writes an object to a file of its own.
func (f *folder) write(k kube.Key, o *objects.Object, custom bool) (err error) {
	text, err := output.MarshalYAML(o.Fields)
	if err != nil {
		return fmt.Errorf("write %s: %w", nameOf(k), err)
	}
	const block = 4096 // a file takes whole blocks
	if err := f.meter.Add((len(text)/block + 1) * block); err != nil {
		return err
	}
	step, name := place(k, custom)
	if k.Namespace != "" && !custom && hasRepeatedKeys(o.Fields) {
		step = fileName(createStep + k.Namespace)
	}
	if !f.made[step] {
		if err := f.dir.Mkdir(step, dirPerm(f.perm)); err != nil {
			return err
		}
		f.made[step] = true
	}
	dir, err := f.dir.OpenDir(step)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	file, err := dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.perm)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	return errors.Join(err, file.Close())
}

// steps returns the commands that apply the files. Server-side apply has no limit for the
// size of an object, and reports a conflict instead of overwriting what others changed.
func (f *folder) steps(definitions bool) (all []string) {
	names := make([]string, 0, len(f.made))
	for name := range f.made {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		command := []string{"kubectl", "apply", "--server-side"}
		if strings.HasPrefix(name, createStep) {
			command = []string{"kubectl", "create"}
		}
		all = append(all, hint.ShellLine(append(command, "-R", "-f", filepath.Join(f.path, name))...))
		if name == clusterStep && definitions {
			all = append(all, "kubectl wait --for=condition=Established --timeout=60s crd --all")
		}
	}
	return all
}

// place returns the folder and the file of an object.
func place(k kube.Key, custom bool) (step, file string) {
	number, step := applyOrder(k, custom), clusterStep
	switch {
	case k.Namespace != "":
		step = fileName(namespaceStep + k.Namespace)
	case custom:
		step = customStep
	case k.Group == "admissionregistration.k8s.io" || k.Group == "apiregistration.k8s.io":
		step = webhookStep
	}
	return step, fileName(fmt.Sprintf("%02d-%s-%s", number, k.GroupResource(), k.Name)) + ".yaml"
}

// applyOrder returns when kubectl applies an object, compared with the others in its folder.
func applyOrder(k kube.Key, custom bool) int {
	if custom {
		return 50
	}
	switch k.GroupResource() {
	case "namespaces", "limitranges", "networkpolicies.networking.k8s.io":
		return 0
	case "customresourcedefinitions.apiextensions.k8s.io", "serviceaccounts":
		return 10
	case "priorityclasses.scheduling.k8s.io", "storageclasses.storage.k8s.io", "secrets", "configmaps":
		return 20
	case "persistentvolumes", "persistentvolumeclaims", "roles.rbac.authorization.k8s.io", "clusterroles.rbac.authorization.k8s.io":
		return 30
	case "deployments.apps", "statefulsets.apps", "daemonsets.apps", "replicasets.apps", "replicationcontrollers",
		"jobs.batch", "cronjobs.batch", "pods":
		return 60
	case "resourcequotas": // a new quota rejects objects until its usage is known
		return 80
	}
	return 40
}

// maxFileName leaves room for the ending within the 255 bytes of a file name.
const maxFileName = 240

// fileName returns a name that is valid on every filesystem. It adds a hash if it had to
// change the name, so that two names stay different. No unchanged name has an underscore.
func fileName(name string) string {
	safe := strings.Map(func(r rune) rune {
		if (r >= 'a' && r <= 'z') || (r >= '0' && r <= '9') || r == '.' || r == '-' {
			return r
		}
		return '-'
	}, name)
	if safe == name && len(safe) <= maxFileName {
		return safe
	}
	hash := fmt.Sprintf("_%x", sha256.Sum256([]byte(name)))[:11]
	return safe[:min(len(safe), maxFileName-len(hash))] + hash
}
