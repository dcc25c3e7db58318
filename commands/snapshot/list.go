package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

func newSnapshotListCmd(a *app.App) *cobra.Command {
	var f sources.RepoFlags
	var cluster string
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgRepository).Lists().NamesIn("name"),
		Use:         "list [REPO]",
		Short:       "List the backups in a repository",
		Long: `Lists the backups of REPO (a directory, an s3:// or azblob:// URL, or @NAME), oldest
first, with the state of each (good, value destroyed, without quorum, damaged or
incomplete) and its newest verification. If REPO has a change log, its windows
follow: spans of time in which snapshot restore --to-time can restore every
second. Snapshots that other tools have stored there are listed as foreign. For
each backup that stays even if no --keep-* rule keeps it, the list says why, and
until when.

The ID is the end of the name. Other commands accept REPO/ID or REPO/NAME. If REPO
has several clusters, --context or --endpoints selects one of them.

On a terminal, KEYS counts the keys without a lease; ~ marks an estimate. In a
pipe, the columns begin with the name, but with --no-headers, with the ID and
then the name.

` + sources.DefaultRepositoryHelp + `

Exit codes: 0 listed; 1 REPO, or a backup in it, could not be read; 2 wrong
usage or configuration.`,
		Example: "  etcdkit snapshot list s3://backups/prod/\n  etcdkit snapshot list @main -o json | jq -r '.backups[-1].name'",
		Args:    cobra.MaximumNArgs(1),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			location, err := f.OrDefault(a, args)
			if err != nil {
				return err
			}
			repo, err := f.ResolveIn(ctx, a, location, sources.Repositories, &cluster)
			if err != nil {
				return err
			}
			found, err := f.ReadSelected(ctx, a, repo.Store, cluster, repository.ReadContents)
			if found == nil {
				return sources.StoreKind(err)
			}
			if err == nil {
				err = found.FindUntimed(ctx)
			}
			if err == nil {
				err = found.LoadSuccessions(ctx)
			}
			foreign := findForeign(ctx, a, found)
			if len(found.Backups) == 0 && len(foreign) == 0 && len(datedBackups(found)) == 0 {
				a.Note("no backups in %s", location)
			}
			sources.WarnOfHidden(ctx, a, repo.Store, cluster, len(found.Backups) == 0)
			warnings := found.LostBases()
			for _, loss := range found.Losses(ctx) {
				warnings = append(warnings, repository.WarnOfLoss(loss, location))
			}
			for _, lost := range slices.Concat(warnings, found.VanishedWarnings(location, a.Now())) {
				a.Warn("%s", lost)
			}
			if advice := adviseUnpruned(ctx, found, repo.Location); advice != "" && err == nil {
				a.Note("%s", advice)
			}
			stays := findExemptions(ctx, repo.Store, found, cluster, a.Now())
			return errors.Join(a.Print(listResult(found, stays, foreign, repo.Folder(), a.Now())), unreadBackups(found.Backups), sources.StoreKind(err))
		}),
	}
	f.BindS3(cmd, "")
	f.BindTrust()
	bindCluster(cmd.Flags(), &cluster, "list only backups of this cluster")
	return cmd
}

// unreadBackups returns an error if some backups could not be read.
func unreadBackups(all []*repository.Backup) error {
	unread, first := 0, ""
	for _, b := range all {
		if why := b.Unread(); why != "" && !b.Archived() {
			unread++
			first = cmp.Or(first, b.Name+": "+why)
		}
	}
	if unread == 0 {
		return nil
	}
	return fmt.Errorf("%d of %s could not be read; the first is %s", unread, output.Count(len(all), "backup"), first)
}

// listedBackup is a backup with its verdict.
type listedBackup struct {
	*repository.Backup
	ID   string `json:"id"`
	Good bool   `json:"good"`
	// HasDestroyedValue means that a disk has zeroed a block in a value. The backup can still be good.
	HasDestroyedValue bool `json:"hasDestroyedValue,omitempty"`
	// EarlierHistory means that the cluster was rolled back or reinstalled after this backup. Only list sets it.
	EarlierHistory bool `json:"earlierHistory,omitempty"`
	// Stays says why pruning keeps it even if no rule does. Only list sets it.
	Stays []retention.Exemption `json:"stays,omitempty"`
	// Paths are the files that were saved with it. Only show sets them, with an identity.
	Paths []string `json:"paths,omitempty"`
}

func listed(b *repository.Backup) listedBackup {
	return listedBackup{Backup: b, ID: repository.ShortID(b.Name), Good: b.Good(), HasDestroyedValue: b.Destroyed() != nil}
}

func listResult(found *repository.Contents, stays exemptions, foreign []repository.Foreign, location string, now time.Time) output.Result {
	all := found.Backups
	list := make([]listedBackup, len(all))
	for i, b := range all {
		list[i] = listed(b)
		list[i].EarlierHistory = found.OtherHistory(b.ClusterID, b.Lineage) != ""
		list[i].Stays = stays[b]
	}
	unexpected := stays.worthSaying(found)
	table := func() ([]string, [][]string) {
		header, rows := listTable(found, now)
		if len(unexpected) == 0 {
			return header, rows
		}
		return stays.withColumn(header, rows, all)
	}
	dated := datedBackups(found)
	after := func(w io.Writer) {
		writeWindows(w, found, location, now)
		writeForeign(w, foreign, location, true)
		if len(all) > 0 {
			writeDated(w, dated, location)
		}
	}
	return output.Result{
		JSON: struct {
			Backups []listedBackup       `json:"backups"`
			Windows []changelog.Window   `json:"windows"`
			Foreign []repository.Foreign `json:"foreign"`
			Dated   []repository.Foreign `json:"dated,omitempty"` // backups that were saved to file names below REPO
		}{list, append([]changelog.Window{}, found.Windows...), foreign, dated},
		Simple: func(w io.Writer) {
			if len(all) == 0 {
				writeForeign(w, foreign, location, false)
				writeDated(w, dated, location)
				return
			}
			if output.IsScreen(w) {
				writeBackupsByCluster(w, found, unexpected, now)
			} else { // a pipe has room for the name
				header, rows := table()
				output.Columns(w, header, rows, optionalInList()...)
			}
			after(w)
		},
		After:    after,
		WideOnly: wideInList(all),
		Optional: optionalInList(),
		Shared:   map[string]string{"cluster": "cluster"},
		Table: func() ([]string, [][]string) {
			if len(all) == 0 && len(dated) > 0 {
				return datedTable(dated)
			}
			return withShortIDs(table())
		},
	}
}

// writeBackupsByCluster writes a table for each cluster. All tables have the same columns.
func writeBackupsByCluster(w io.Writer, found *repository.Contents, stays exemptions, now time.Time) {
	all := found.Backups
	header, rows := withShortIDs(listTable(found, now))
	header, rows = withLabels(header, rows, all)
	header, rows = withKeyCounts(header, rows, all)
	column := slices.Index(header, "cluster")
	for i, row := range rows {
		rows[i] = slices.Delete(row, column, column+1)
	}
	header, rows = output.DefaultColumns(w, slices.Delete(header, column, column+1), rows, wideInList(all)...)
	omitted := output.WithoutRoom(w, header, rows, optionalInList()...)
	header, rows = output.DefaultColumns(w, header, rows, omitted...)
	for i, cluster := range repository.Clusters(all) {
		if i > 0 {
			fmt.Fprintln(w)
		}
		var own []*repository.Backup
		var ownRows [][]string
		for j, b := range all {
			if b.ClusterID == cluster {
				own, ownRows = append(own, b), append(ownRows, rows[j])
			}
		}
		output.Text(w, 2, "cluster "+repository.DescribeCluster(own, cluster))
		output.Columns(w, header, ownRows)
		output.Text(w, 2, listTotal(own))
		stays.write(w, own)
	}
	output.OmittedFooter(w, omitted)
}

// wideInList returns the columns that a terminal shows only with -o wide. The short ID replaces the name.
// If all backups or none are encrypted, the total below the table says so.
func wideInList(all []*repository.Backup) []string {
	if n := countEncrypted(all); n > 0 && n < len(all) {
		return []string{"name", "stored"}
	}
	return []string{"name", "stored", "encrypted"}
}

// optionalInList returns the columns that a narrow terminal omits.
func optionalInList() []string {
	return []string{"stays", "revision", "size", "encrypted", "labels", "created", "cluster"}
}

// withShortIDs adds a first column to a table that begins with the names of backups.
func withShortIDs(header []string, rows [][]string) ([]string, [][]string) {
	for i, row := range rows {
		rows[i] = slices.Insert(row, 0, repository.ShortID(row[0]))
	}
	return slices.Insert(header, 0, "id"), rows
}

// withKeyCounts adds the number of keys after the size, if any backup has it. Only a terminal gets it, because scripts count columns.
func withKeyCounts(header []string, rows [][]string, all []*repository.Backup) ([]string, [][]string) {
	if !slices.ContainsFunc(all, func(b *repository.Backup) bool { return b.KeyCount() != "?" }) {
		return header, rows
	}
	column := slices.Index(header, "size") + 1
	for i, b := range all {
		rows[i] = slices.Insert(rows[i], column, b.KeyCount())
	}
	return slices.Insert(header, column, "keys"), rows
}

// withLabels adds a column for labels if any backup has one.
func withLabels(header []string, rows [][]string, all []*repository.Backup) ([]string, [][]string) {
	if !slices.ContainsFunc(all, func(b *repository.Backup) bool { return len(b.Labels) > 0 }) {
		return header, rows
	}
	for i, b := range all {
		var labels []string
		for _, key := range slices.Sorted(maps.Keys(b.Labels)) {
			labels = append(labels, key+"="+b.Labels[key])
		}
		rows[i] = append(rows[i], strings.Join(labels, ", "))
	}
	return append(header, "labels"), rows
}

// listTotal returns the line below a list of backups.
func listTotal(all []*repository.Backup) string {
	var size, stored int64
	for _, b := range all {
		size, stored = size+b.SnapshotBytes, stored+b.StoredBytes
	}
	total := fmt.Sprintf("%s, %d encrypted, %s stored", output.Count(len(all), "backup"), countEncrypted(all), output.Bytes(stored))
	if stored < size { // the column SIZE then adds up to more
		total += " after compression"
	}
	return total
}

func countEncrypted(all []*repository.Backup) (n int) {
	for _, b := range all {
		if isEncryptedBackup(&b.Manifest) {
			n++
		}
	}
	return n
}

// isEncryptedBackup uses the name that a repository has given to the data only if the manifest cannot be read.
func isEncryptedBackup(m *repository.Manifest) bool {
	return m.Encrypted() || (m.Schema == 0 && strings.HasSuffix(m.Data, codec.AgeSuffix))
}

func listTable(found *repository.Contents, now time.Time) ([]string, [][]string) {
	all := found.Backups
	rows := make([][]string, len(all))
	for i, b := range all {
		state := backupState(b)
		if found.OtherHistory(b.ClusterID, b.Lineage) != "" {
			state += ", earlier history"
		}
		rows[i] = []string{
			b.Name, b.ClusterID, output.Time(b.CreatedAt), backupAge(b, now), revisions(&b.Manifest),
			output.Bytes(b.SnapshotBytes), output.Bytes(b.StoredBytes), fmt.Sprint(isEncryptedBackup(&b.Manifest)), state, verifiedAgo(b, now),
		}
	}
	return withFiles([]string{"name", "cluster", "created", "age", "revision", "size", "stored", "encrypted", "state", "verified"}, rows, all)
}

// withFiles adds a column for the host whose files a backup has, if any backup has files.
func withFiles(header []string, rows [][]string, all []*repository.Backup) ([]string, [][]string) {
	if !slices.ContainsFunc(all, func(b *repository.Backup) bool { return b.Files != nil }) {
		return header, rows
	}
	for i, b := range all {
		host, _, _ := strings.Cut(output.Printable(cmp.Or(b.Writer.Host, "yes")), ".")
		cells := map[timeline.Files]string{timeline.NoFiles: "-", timeline.SomeFiles: host + ", incomplete", timeline.AllFiles: host}
		rows[i] = append(rows[i], cells[b.Facts().Files])
	}
	return append(header, "files"), rows
}

// backupAge returns the age of a backup. One from a wrong clock must not look new.
func backupAge(b *repository.Backup, now time.Time) string {
	if b.CreatedAt.After(now.Add(time.Minute)) {
		return "in the future"
	}
	return output.Roughly(now.Sub(b.CreatedAt))
}

// revisions returns the revision of a backup, or the range it lies in.
func revisions(m *repository.Manifest) string {
	switch {
	case m.Schema == 0 && m.LatestRevision() == 0:
		return "unknown"
	case m.Revision > 0:
		return fmt.Sprint(m.Revision)
	case m.OpenEnded():
		return fmt.Sprintf("%d+", m.RevisionBefore)
	case m.RevisionBefore == m.RevisionAfter:
		return fmt.Sprint(m.RevisionBefore)
	}
	return fmt.Sprintf("%d-%d", m.RevisionBefore, m.RevisionAfter)
}

func revisionOf(m *repository.Manifest) string {
	s := "revision " + revisions(m)
	if m.Keys != nil {
		s += ", " + output.Count(int(*m.Keys), "key")
	}
	return s
}

func backupState(b *repository.Backup) string {
	switch {
	case b.Archived() && b.Schema == 0:
		return "archived"
	case b.Problem != "":
		return b.Problem
	case b.Corrupt:
		return "from a corrupt member"
	case !b.Quorum:
		return "without quorum"
	case !b.Good():
		return "damaged"
	case b.Destroyed() != nil:
		return "value destroyed"
	}
	return "good"
}

// verifiedAgo says how long ago a backup was verified, and its level or what was found.
func verifiedAgo(b *repository.Backup, now time.Time) string {
	v := b.Verified
	if v == nil {
		return unverified(b)
	}
	found := string(v.Result)
	if v.Result == repository.ResultOK {
		found = levelName(v.Level)
	}
	return output.Roughly(now.Sub(v.At)) + ", " + found
}

// unverified describes a backup for which no verification counts.
func unverified(b *repository.Backup) string {
	if b.HasLostData() {
		return "none"
	}
	return "never"
}

func verified(b *repository.Backup) string {
	if b.Verified == nil {
		return unverified(b)
	}
	return fmt.Sprintf("%s %s, %s", levelName(b.Verified.Level), b.Verified.Result, output.Time(b.Verified.At))
}

// manifestTable returns a row for each field of a manifest.
func manifestTable(m *repository.Manifest) ([]string, [][]string) {
	rows := [][]string{
		{"name", m.Name},
		{"created", output.Time(m.CreatedAt)},
		{"cluster", m.ClusterID},
		{"member", strings.TrimSpace(m.MemberName + " " + m.MemberID)},
		{"endpoint", m.Endpoint},
		{"quorum", fmt.Sprint(m.Quorum)},
		{"etcd version", m.EtcdVersion},
		{"storage version", m.StorageVersion},
		{"revision", revisions(m)},
		{"snapshot", fmt.Sprintf("%s, SHA-256 %s", output.Bytes(m.SnapshotBytes), m.SnapshotSHA256)},
		{"stored", fmt.Sprintf("%s, SHA-256 %s", output.Bytes(m.StoredBytes), m.StoredSHA256)},
	}
	if f := m.Files; f != nil {
		rows = append(rows, []string{"files", fmt.Sprintf("%s, SHA-256 %s", output.Bytes(f.StoredBytes), f.StoredSHA256)})
	}
	if m.Keys != nil {
		rows = append(rows, []string{"keys", fmt.Sprint(*m.Keys)})
	}
	if m.HashKV != nil {
		rows = append(rows, []string{"hash", fmt.Sprintf("%d at revision %d", *m.HashKV, m.HashRevision)})
	}
	if m.Compression != "" {
		rows = append(rows, []string{"compression", m.Compression})
	}
	for _, r := range m.Recipients {
		rows = append(rows, []string{"recipient", codec.Abbreviate(r)})
	}
	for _, key := range slices.Sorted(maps.Keys(m.Labels)) {
		rows = append(rows, []string{"label", key + "=" + m.Labels[key]})
	}
	writer := strings.TrimSpace(m.Writer.Host + " " + m.ToolVersion)
	rows = append(rows, []string{"written by", writer}, []string{"took", output.Duration(time.Duration(m.TookSeconds * float64(time.Second)))})
	return []string{"field", "value"}, rows
}
