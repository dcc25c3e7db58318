package snapshot

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// saveAndDrill takes a backup unless the last one still proves the settings, and verifies it as far as this machine can.
func (s *setup) saveAndDrill(ctx context.Context) (err error) {
	saved := s.reusableBackup(ctx)
	s.isReused = saved != nil
	if saved == nil {
		saved, err = s.save(ctx)
		if err != nil {
			return fmt.Errorf("take the first backup: %w", err)
		}
	}
	s.releaseClaim(ctx)
	s.backup = repository.ShortID(saved.Name)
	s.warnOfMixedKeys(ctx, saved.ClusterID)
	if s.cannotRead {
		s.addUnproven("that the backup can be read and restored, because these credentials may not read it")
		return nil
	}
	if s.key == "" {
		return nil
	}
	drill, level := &verifyFlags{}, s.affordableLevel(saved.SnapshotBytes)
	verify := func(a *app.App) *cobra.Command { return newVerifyCmdWith(a, drill) }
	if err := s.asJob(ctx, s.file.Path, verify, mainRepository, saved.Name, "--level", string(level)); err != nil {
		return fmt.Errorf("restore the first backup: %w", err)
	}
	s.drill = drill.results[0]
	return nil
}

// reusableBackup returns the newest backup of this machine if this run changes nothing, and else nil.
func (s *setup) reusableBackup(ctx context.Context) *repository.Manifest {
	j := &s.job
	if s.hasNewSettings || s.cannotRead || !j.Existed() || !j.IsToRun() {
		return nil
	}
	if err := j.Compare(ctx); err != nil || j.IsChanged() { // applyJob reports the error
		return nil
	}
	own := newestOfThisHost(ctx, s.listing.Of(s.clusterID))
	if own == nil || !own.Good() || !own.Encrypted() {
		return nil
	}
	return &own.Manifest
}

// save takes a backup. Only the first one of a machine counts for the retention rules, so that repetitions displace none.
func (s *setup) save(ctx context.Context) (*repository.Manifest, error) {
	flags := &saveFlags{isFirst: true}
	var job *app.App
	save := func(a *app.App) *cobra.Command {
		job = a
		return newSnapshotSaveCmd(a, flags)
	}
	args := []string{mainRepository, "--cluster", "--require-quorum", "--no-create=false", scheduler.NoPrune}
	if hasSaved := newestOfThisHost(ctx, s.listing.Of(s.clusterID)) != nil; hasSaved || (s.wasSetUp && s.cannotRead) {
		args = append(args, scheduler.TestBackup)
	}
	if err := s.asJob(ctx, s.file.Path, save, args...); err != nil {
		return nil, err
	}
	saved := flags.saved.Manifest
	warnOfV2Keys(ctx, job, saved.EtcdVersion, saved.Endpoint)
	return saved, nil
}

// warnOfV2Keys asks the member that has sent the backup, and then the endpoints of the job. etcd 3.6 has no such keys.
func warnOfV2Keys(ctx context.Context, job *app.App, version, endpoint string) {
	conn, err := job.Connection()
	if err != nil || (!strings.HasPrefix(version, "3.4.") && !strings.HasPrefix(version, "3.5.")) {
		return
	}
	if has, _ := sources.HasV2Keys(ctx, job, append([]string{endpoint}, conn.Endpoints...)...); has {
		job.Warn("the cluster has keys of the v2 API, which no snapshot contains; move them to the v3 API, or back them up separately")
	}
}

// affordableLevel returns how far a database of this size can be verified without starving the etcd of this node.
func (s *setup) affordableLevel(size int64) repository.Level {
	const spare = 256 << 20
	// A drill writes two copies and a WAL. Its server reads one of them, and builds an index that can be as large.
	shortage := s.shortage(2*size+spare, 2*size+spare)
	if shortage == "" {
		return repository.LevelRestored
	}
	s.lacksRoom = true
	// Decoding needs little memory, and a copy only if the stream leaves a doubt.
	if s.shortage(spare/2, size+spare/2) == "" {
		s.addUnproven("that etcd starts from the backup, because " + shortage)
		return repository.LevelDecoded
	}
	s.addUnproven("that the backup can be decrypted and that etcd starts from it, because " + shortage)
	return repository.LevelStored
}

// shortage says which of these amounts of memory and of temporary files this machine lacks, or returns "".
func (s *setup) shortage(memory, files int64) string {
	dir := os.TempDir()
	if free, lacks := freespace.Lacks(dir, uint64(files)); lacks {
		return fmt.Sprintf("a drill needs %s in %s, which has %s free (TMPDIR selects another directory)", output.Bytes(files), dir, output.Bytes(int64(free)))
	}
	if on, err := disk.StatFilesystem(dir); err == nil && on.Type == "tmpfs" {
		memory += files
	}
	if available, isKnown := machine.AvailableMemory(s.a.Machine); isKnown && available < memory {
		return fmt.Sprintf("a drill may need %s of memory, and only %s is available", output.Bytes(memory), output.Bytes(available))
	}
	return ""
}

// addUnproven records a claim that this run could not prove, with the reason.
func (s *setup) addUnproven(claim string) { s.unproven = append(s.unproven, claim) }
