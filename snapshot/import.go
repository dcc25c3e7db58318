package snapshot

import (
	"cmp"
	"context"
	"crypto/sha1"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// ImportOptions says how a snapshot file becomes a backup.
type ImportOptions struct {
	codec.Codec
	// Cluster is the ID of the cluster, which a snapshot does not contain. "" means the cluster of the repository that
	// shares a member with the snapshot, or else the ID that etcd gives to a new cluster of these members.
	Cluster string
	// Modified is when the file was written. A time in its name takes precedence, because copying changes this one.
	Modified          time.Time
	Host, ToolVersion string
	// RefuseClearText makes the import return ErrClearText instead of beginning clear text in the repository.
	RefuseClearText bool
}

// Imported is the result of an import.
type Imported struct {
	Manifest *repository.Manifest
	Existed  bool // the repository already had this snapshot
	Derived  bool // the ID of the cluster was derived from the members, so it is wrong if these have ever changed
}

// Import checks a snapshot file, and stores it as a backup.
func Import(ctx context.Context, src *repository.Opened, repo store.Store, opts ImportOptions) (*Imported, error) {
	listing, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return nil, err
	}
	listing.Brief = true
	existing, err := listing.Backups(ctx)
	if err != nil {
		return nil, err
	}
	unpacked := &stream.Copy{Flag: "TMPDIR"}
	defer unpacked.Remove()
	plain := stream.NewChecked(src)
	if err := unpacked.Fill(ctx, plain); err != nil {
		return nil, err
	}
	hasQuorum := src.Manifest == nil || src.Manifest.Quorum
	isSame := func(b *repository.Backup) bool {
		return b.SnapshotSHA256 == plain.Sum && b.Facts().Intact && (b.Quorum || !hasQuorum)
	}
	if i := slices.IndexFunc(existing, isSame); i >= 0 {
		return &Imported{Manifest: &existing[i].Manifest, Existed: true}, nil
	}
	m := &repository.Manifest{
		Schema: repository.Schema, Lineage: newLineage(), Quorum: hasQuorum, Endpoint: path.Base(src.Name),
		SnapshotBytes: plain.Size, SnapshotSHA256: plain.Sum, Compression: opts.Compression, Recipients: opts.RecipientNames(),
		Writer: repository.Writer{Host: opts.Host, Run: repository.NewRun()}, ToolVersion: opts.ToolVersion,
	}
	imported := &Imported{Manifest: m}
	member, err := imported.describe(ctx, unpacked, existing, opts.Cluster)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", src.Name, err)
	}
	if src.Manifest != nil {
		member = cmp.Or(inheritFindings(m, src.Manifest, existing), member)
	}
	if opts.RefuseClearText && !m.Encrypted() {
		newest := newestIn(ctx, listing)
		precedent := newest(m.ClusterID)
		if imported.Derived && newest("") == repository.Encrypted { // it may be any cluster of the repository
			precedent = repository.Encrypted
		}
		if err := checkPrecedent(precedent, repo, func() (bool, error) { return fileHasSecrets(ctx, unpacked, plain.Size) }); err != nil {
			return nil, err
		}
	}
	m.CreatedAt = beforeLaterStates(cmp.Or(timeInName(src.Name, opts.Modified), opts.Modified), m, existing).UTC().Truncate(time.Millisecond)
	m.Name = repository.BaseName(m.CreatedAt, member, m.Writer.Run)
	m.Data = m.Name + repository.DataSuffix + opts.Ending()
	if err := storeImported(ctx, repo, m, io.NewSectionReader(unpacked.File, 0, plain.Size), opts.Codec); err != nil {
		return nil, fmt.Errorf("import %s: %w", src.Name, err)
	}
	return imported, nil
}

// describe checks the snapshot, and sets the details of the manifest. It returns the member that the manifest names.
func (i *Imported) describe(ctx context.Context, unpacked *stream.Copy, existing []*repository.Backup, cluster string) (member uint64, err error) {
	m := i.Manifest
	db, err := mvccdb.Open(unpacked.File, m.SnapshotBytes)
	if err != nil {
		return 0, err
	}
	state, err := db.State(ctx)
	if err != nil {
		return 0, err
	}
	var ids []uint64
	for _, one := range state.Members {
		ids = append(ids, one.ID)
	}
	if len(ids) == 0 {
		return 0, errors.New("the snapshot has no members")
	}
	slices.Sort(ids)
	for _, b := range existing {
		if slices.ContainsFunc(ids, func(id uint64) bool { return output.ID(id) == b.MemberID }) {
			m.ClusterID = b.ClusterID
		}
	}
	m.ClusterID = cmp.Or(cluster, m.ClusterID)
	if m.ClusterID == "" {
		m.ClusterID, i.Derived = output.ID(newClusterID(ids)), true
	}
	m.MemberID, m.EtcdVersion, m.StorageVersion = output.ID(ids[0]), state.ClusterVersion, state.StorageVersion
	if _, err := examineDatabase(ctx, m, db); err != nil {
		return 0, err
	}
	m.RevisionBefore, m.RevisionAfter = m.Revision, m.Revision
	return ids[0], nil
}

// inheritFindings copies what only the save of a file could see: the member, its alarm, and its destroyed values. It returns
// that member, or 0.
func inheritFindings(m, saved *repository.Manifest, existing []*repository.Backup) (member uint64) {
	m.Corrupt = saved.Corrupt
	if saved.Zeros != nil {
		m.Zeros = new(*saved.Zeros)
		m.Zeros.Destroyed = slices.Clone(m.Zeros.Destroyed)
		for i, v := range m.Zeros.Destroyed {
			if !slices.ContainsFunc(existing, func(b *repository.Backup) bool { return b.Name == v.IntactIn }) {
				m.Zeros.Destroyed[i].IntactIn, m.Zeros.Destroyed[i].IntactCluster = "", "" // it was another file
			}
		}
	}
	member, err := strconv.ParseUint(saved.MemberID, 16, 64)
	if err != nil {
		return 0
	}
	m.MemberID, m.MemberName = output.ID(member), saved.MemberName
	return member
}

// newClusterID returns the ID that etcd gives to a new cluster of members with these sorted IDs (RaftCluster.genID).
func newClusterID(members []uint64) uint64 {
	var all []byte
	for _, id := range members {
		all = binary.BigEndian.AppendUint64(all, id)
	}
	sum := sha1.Sum(all)
	return binary.BigEndian.Uint64(sum[:])
}

// timeInName returns the time that k3s, RKE2, Gardener, kOps, Talos or OpenShift have put into the name of a snapshot or
// of its folder, or the zero time. A snapshot cannot be newer than its file.
func timeInName(name string, modified time.Time) time.Time {
	name = path.Base(path.Dir(name)) + "/" + path.Base(name)
	var at time.Time
	if found := regexp.MustCompile(`-(1\d{9})(\.[A-Za-z.]+)?$`).FindStringSubmatch(name); found != nil {
		seconds, _ := strconv.ParseInt(found[1], 10, 64) // only digits
		at = time.Unix(seconds, 0)
	} else if found := regexp.MustCompile(`(\d{4}-\d\d-\d\d)[T_](\d\d)[:_]?(\d\d)[:_]?(\d\d)[^/]*(/etcd\.backup\.gz|/snapshot\.db)?$`).FindStringSubmatch(name); found != nil {
		at, _ = time.Parse("2006-01-02150405", found[1]+found[2]+found[3]+found[4]) // zero if it is not a time
	}
	if at.After(modified) {
		return time.Time{}
	}
	return at
}

// beforeLaterStates moves a time before that of each backup with a higher revision. An old snapshot in a fresh copy of its
// file must not become the latest backup.
func beforeLaterStates(at time.Time, m *repository.Manifest, existing []*repository.Backup) time.Time {
	for _, b := range existing {
		isLater := b.ClusterID == m.ClusterID && b.EarliestRevision() > m.Revision
		if isLater && !b.CreatedAt.After(at) {
			at = b.CreatedAt.Add(-time.Second)
		}
	}
	return at
}

// storeImported stores the data and then the manifest.
func storeImported(ctx context.Context, repo store.Store, m *repository.Manifest, snapshot io.Reader, c codec.Codec) error {
	encoded, err := c.Encode(snapshot)
	if err != nil {
		return err
	}
	stored := stream.NewCounted(encoded)
	_, err = repo.Put(ctx, m.ClusterID+"/"+m.Data, stored, store.PutOptions{Size: m.SnapshotBytes, MayShrink: c.Compressed()})
	if err := errors.Join(err, encoded.Close()); err != nil {
		return err
	}
	m.StoredBytes, m.StoredSHA256 = stored.N, stored.Sum()
	if err := repository.WriteRecord(ctx, repo, m.ClusterID+"/"+m.Name+repository.ManifestSuffix, m); err != nil {
		return errors.Join(err, repo.Delete(context.WithoutCancel(ctx), m.ClusterID+"/"+m.Data))
	}
	return nil
}
