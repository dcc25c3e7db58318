package snapshot

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestTheReasonsOfPruneFitANarrowTerminal(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: &out, OutTTY: true, Width: 80, Environ: []string{"NO_COLOR=1"}})
	a.Format = output.Simple
	b := &repository.Backup{Name: "20261221-235414Z-0123456789abcdef"}
	kept := &retention.Decision{Backup: b, Keep: true, Reasons: []string{"last 1 of 1", "hourly 1 of 48", "newest good backup"}}
	if err := a.Print(prunedResult(&retention.Pruned{DryRun: true, Decisions: []*retention.Decision{kept}})); err != nil {
		t.Fatal(err)
	}
	screens.CheckWrapped(t, out.String(), a.Width)
}

func TestScreens(t *testing.T) {
	windows := sampleWindows()
	for i := range windows {
		windows[i].ClusterID = sampleBackups()[0].ClusterID
	}
	for name, r := range map[string]output.Result{
		"snapshot-list":        listResult(&repository.Contents{Backups: sampleBackups(), Windows: windows}, nil, nil, "@main", time.Date(2026, 12, 1, 8, 0, 0, 0, time.UTC)),
		"snapshot-show":        {Table: func() ([]string, [][]string) { return manifestTable(&sampleBackups()[0].Manifest) }},
		"snapshot-age":         ageResult(sampleAge()),
		"snapshot-verify":      verifyResult(sampleVerifications(), true),
		"snapshot-check-store": checkStoreResult("s3://backups/prod/", sampleVerifications()[0].Checks),
		"snapshot-copy":        copiedResult([]snapshot.CopiedBackup{{Name: sampleBackups()[0].Name, Copied: true, Bytes: 9 << 20}}, nil),
	} {
		t.Run(name, func(t *testing.T) { screens.Check(t, name, r) })
	}
}

func sampleBackups() []*repository.Backup {
	var all []*repository.Backup
	for i, name := range []string{"20261129T202239Z-9068250378499157-b6574f36", "20261130T202241Z-9068250378499157-0c1d2e3f"} {
		at := time.Date(2026, 11, 29+i, 20, 22, 39+2*i, 0, time.UTC)
		b := &repository.Backup{
			Name: name, CreatedAt: at, ClusterID: "205599e4597a96bb", Quorum: true, Revision: int64(4200 + i), EtcdVersion: "3.7.3",
			SnapshotBytes: 48 << 20, StoredBytes: int64(9+i) << 20, MemberName: "m1", MemberID: "9068250378499157", Endpoint: "https://10.0.0.1:2379",
		}
		b.Fingerprint = &repository.Fingerprint{KeyStats: &timeline.KeyStats{Keys: int64(31_000 + 9000*i), Step: int64(1 + i)}}
		if i == 0 {
			b.Verified = &repository.Verification{Level: repository.LevelDecoded, Result: repository.ResultOK, At: at.Add(time.Hour)}
		}
		all = append(all, b)
	}
	return all
}

func sampleWindows() []changelog.Window {
	at := func(day, hour, minute int) time.Time { return time.Date(2026, 11, day, hour, minute, 39, 0, time.UTC) }
	return []changelog.Window{{
		From: at(29, 20, 22), To: at(30, 20, 18), First: 4200, Last: 123456700, Bases: []string{"a"}, Bytes: 11 << 20,
	}, {
		From: at(30, 20, 22), To: time.Date(2026, 12, 1, 7, 59, 58, 0, time.UTC), GapSeconds: 240, MissingBefore: 88, RestorableBefore: 9,
		First: 123456789, Last: 123498119, Bases: []string{sampleBackups()[1].Name}, Bytes: 20 << 20, Untimed: []changelog.Period{{From: at(30, 22, 0), To: at(30, 22, 2)}},
	}}
}

func sampleAge() *repository.Freshness {
	newest, verified := 5400.0, 91800.0
	all := sampleBackups()
	return &repository.Freshness{
		OK: true, Newest: all[1].Name, NewestAt: all[1].CreatedAt, AgeSeconds: &newest,
		Verified: all[0].Name, VerifiedAt: all[0].CreatedAt, VerifiedAgeSeconds: &verified,
	}
}

func sampleVerifications() []*repository.Verification {
	return []*repository.Verification{{
		Name: sampleBackups()[0].Name, Result: repository.ResultBad, Level: repository.LevelStored,
		Checks: []repository.Check{
			{Name: "stored", Result: repository.ResultOK, Detail: "9.0 MiB, matches the manifest", TookSeconds: 0.1},
			{Name: "decoded", Result: repository.ResultBad, Detail: "page 17 is damaged", TookSeconds: 0.4},
		},
	}}
}
