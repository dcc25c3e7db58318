package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/node/kubeadm"
)

const (
	maxFileBytes = 1 << 20

	// AbandonCommand gives up the unfinished job.
	AbandonCommand = "etcdkit node stop --abandon"
	stopCommand    = "etcdkit node stop"
	startCommand   = "etcdkit node start"
)

// Procedure is the name of a node command.
type Procedure string

// The procedures.
const (
	Stop    Procedure = "stop"
	Start   Procedure = "start"
	Restart Procedure = "restart"
	Restore Procedure = "restore"
	Rejoin  Procedure = "rejoin"
	Rebuild Procedure = "rebuild"
)

// Job is one procedure, across all runs that it takes. local.Record reads some fields of its file.
type Job struct {
	Version   int       `json:"version"`
	Procedure Procedure `json:"procedure"`
	// Stamp is the time in the names of what the job keeps. A job without one decides nothing, and is not stored.
	Stamp string          `json:"stamp"`
	Done  []distro.Action `json:"done"`

	Source string          `json:"source,omitempty"` // as it was typed
	Pinned json.RawMessage `json:"pinned,omitempty"` // what Source meant in the first run
	Peers  []Peer          `json:"peers,omitempty"`
	Lost   []string        `json:"lost,omitempty"` // names of Peers
	// SourcePeers are the Peers that only the source has named, if it does not list this node.
	SourcePeers []Peer `json:"sourcePeers,omitempty"`
	// Continues are the clusters whose backups the new one continues, according to the operator.
	Continues []string `json:"continues,omitempty"`
	// Bump is the least amount by which the operator wants the revision bumped.
	Bump int64 `json:"bump,omitempty"`
	// NoBump means that the operator has turned the bump off.
	NoBump bool `json:"noBump,omitempty"`
	// Host is this machine according to the first run of a rebuild.
	Host kubeadm.Host `json:"host,omitzero"`

	OldMemberID uint64 `json:"oldMemberID,omitempty"` // the member to remove
	ClusterID   uint64 `json:"clusterID,omitempty"`   // of the cluster that is made or joined
	Revision    int64  `json:"revision,omitempty"`    // of the restored data, after the bump

	OldData     []Kept `json:"oldData,omitempty"`
	OldSettings []Kept `json:"oldSettings,omitempty"`

	root   machine.Root
	closes *Job // an outdated job that ends before the first step, or nil
	// onlyWaits means that a restore has started everything, and that the API server is not ready yet.
	onlyWaits bool
}

// Kept says where the old content of a path is.
type Kept struct {
	Path string `json:"path"`
	At   string `json:"at"`
}

// Lock keeps other node commands from running until unlock is called.
func Lock(root machine.Root) (unlock func() error, err error) {
	dir, err := dirfd.Open(root.Path("/run")) // it has room even if the disk is full
	if err != nil {
		return nil, err
	}
	lock, err := scratch.OpenOrCreate(dir, "etcdkit-node.lock")
	if errors.Is(err, scratch.ErrLocked) {
		err = hint.With(refuse("another node command is running on this machine"), "wait until it has ended, or end it; it may belong to a lost SSH session")
	}
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return func() error { return errors.Join(lock.Close(), dir.Close()) }, nil
}

// unfinished returns the job that an earlier run has left, or nil.
func unfinished(root machine.Root) (*Job, error) {
	job, err := readJob(root, ondisk.JobFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return job, err
}

func readJob(root machine.Root, path string) (*Job, error) {
	raw, err := regular.ReadFile(root.Path(path), maxFileBytes)
	if err != nil {
		return nil, err
	}
	return parseJob(root, path, raw)
}

func parseJob(root machine.Root, path string, raw []byte) (*Job, error) {
	job := Job{root: root}
	err := json.Unmarshal(raw, &job)
	if job.Version > ondisk.JobVersion { // its other fields may have changed
		return nil, hint.With(refuse("%s has version %d, but this binary knows only version %d", path, job.Version, ondisk.JobVersion),
			"finish or give up that job with the newer etcdkit that began it")
	}
	if err != nil {
		return nil, hint.With(fmt.Errorf("read %s: %w", path, err), "delete this file to start over")
	}
	job.Version = ondisk.JobVersion
	return &job, nil
}

// String names the job in a sentence.
func (j *Job) String() string {
	began, err := time.Parse(ondisk.StampLayout, j.Stamp)
	if err != nil {
		return string(j.Procedure)
	}
	return fmt.Sprintf("%s that began at %s", j.Procedure, output.Time(began))
}

// IsDone reports whether a step is finished.
func (j *Job) IsDone(a distro.Action) bool { return slices.Contains(j.Done, a) }

// folder has the old settings, and the record of the job after its end.
func (j *Job) folder() string { return filepath.Join(j.root.Path(ondisk.JobDir), j.Stamp) }

// aside and staged return where the old and the new content of a folder of etcd are.
func (j *Job) aside(folder string) string  { return folder + datadir.AsideInfix + j.Stamp }
func (j *Job) staged(folder string) string { return folder + ".new-" + j.Stamp }

func (j *Job) save() error {
	if j.Stamp == "" {
		return nil
	}
	raw, err := json.MarshalIndent(j, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(j.root.Path(ondisk.JobFile), raw, 0o600)
}

// forget deletes a job that has changed nothing, so that no later command takes it for unfinished.
func (j *Job) forget() error {
	j.Stamp = ""
	return errors.Join(os.Remove(j.root.Path(ondisk.JobFile)), wholefile.SyncDir(j.root.Path(ondisk.JobDir)))
}

func (j *Job) finish() error {
	if j.Stamp == "" {
		return nil
	}
	return move(j.root.Path(ondisk.JobFile), filepath.Join(j.folder(), filepath.Base(ondisk.JobFile)))
}

// WayBack returns the commands that put the old data and settings back, or nil if nothing was replaced.
func (j *Job) WayBack() (lines []string) {
	for _, kept := range j.OldData {
		if !exists(kept.At) {
			continue
		}
		if exists(kept.Path) {
			lines = append(lines, hint.ShellLine("mv", "-T", kept.Path, kept.At+"-undone"))
		}
		lines = append(lines, hint.ShellLine("mv", "-T", kept.At, kept.Path))
	}
	for _, kept := range j.OldSettings {
		lines = append(lines, hint.ShellLine("cp", kept.At, kept.Path))
	}
	return lines
}

// RestoreOld returns the command that makes a new cluster from the data that a job has set aside, or "". Unlike
// Job.WayBack, it bumps the revision: Kubernetes' controllers see no more changes if that goes back.
func (m *Machine) RestoreOld(j *Job) string {
	var member, wal []string
	for _, kept := range j.OldData {
		switch {
		case !exists(kept.At):
		case kept.Path == m.WALDir:
			wal = []string{"--source-wal-dir", kept.At}
		default:
			member = []string{kept.At}
		}
	}
	if member == nil {
		return ""
	}
	return hint.ShellLine(slices.Concat([]string{"etcdkit", "node", "restore"}, member, wal)...)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// makeFolder creates a folder that survives a power failure.
func makeFolder(path string, mode fs.FileMode) error {
	if exists(path) {
		return nil
	}
	if err := makeFolder(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(path, mode); err != nil {
		return err
	}
	return wholefile.SyncDir(filepath.Dir(path))
}

func writeFile(path string, content []byte, mode fs.FileMode) error {
	if err := makeFolder(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return wholefile.Write(path, content, mode)
}

// move renames durably, and replaces nothing.
func move(from, to string) error {
	if err := makeFolder(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	source, err := dirfd.Open(filepath.Dir(from))
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := dirfd.Open(filepath.Dir(to))
	if err != nil {
		return err
	}
	defer target.Close()
	if err := source.RenameNew(filepath.Base(from), target, filepath.Base(to)); err != nil {
		return err
	}
	return errors.Join(target.Sync(), source.Sync())
}

// records returns the jobs of this node that can be read, the newest first.
func records(root machine.Root) (jobs []*Job) {
	for _, path := range ondisk.RecordFiles(root) {
		if job, err := readJob(root, path); err == nil {
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// Unfinished returns what a node command has left undone, for health. It needs no Lock, and changes nothing.
func (m *Machine) Unfinished(ctx context.Context) ondisk.Unfinished {
	switch job, _, err := m.openJob(ctx); {
	case err != nil && !errors.Is(err, fs.ErrPermission):
		return ondisk.Unfinished{Err: err}
	case job != nil:
		return ondisk.Unfinished{Name: job.String(), IsRestore: job.Procedure == Restore, Alternatives: job.alternatives()}
	}
	return ondisk.Unfinished{}
}
