package repository

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// If only a backup without quorum exists, the error names it.
func TestABackupWithoutQuorumIsNamed(t *testing.T) {
	old := &Backup{Name: "20260101T000000Z-0000000000000001-00000001"}
	_, err := Find([]*Backup{old}, "latest", false)
	if !errors.Is(err, ErrNoBackup) || !strings.Contains(err.Error(), old.Name) {
		t.Errorf("%v, want the name of the backup without quorum", err)
	}
	if got, err := Find([]*Backup{old}, "latest", true); err != nil || !slices.Contains([]*Backup{got}, old) {
		t.Errorf("%v, %v", got, err)
	}
}

// A backup is good until something speaks against it. It is proven only if its database was read.
func TestWhichBackupsAreGoodAndProven(t *testing.T) {
	t.Parallel()
	plain, examined := Manifest{Quorum: true}, Manifest{Quorum: true, Examined: true}
	for name, tc := range map[string]struct {
		backup       Backup
		good, proven bool
		unread       string
	}{
		"never read":              {Backup{Manifest: plain}, true, false, ""},
		"examined":                {Backup{Manifest: examined}, true, true, ""},
		"with counted keys":       {Backup{Quorum: true, Keys: new(int64)}, true, true, ""},
		"without quorum":          {Backup{Examined: true}, false, false, ""},
		"without data":            {Backup{Manifest: examined, Problem: "missing"}, false, false, ""},
		"unreadable":              {Backup{Manifest: examined, Problem: "timeout", Unreadable: true}, false, false, "timeout"},
		"an unreadable record":    {Backup{Manifest: plain, unreadRecord: errors.New("denied")}, true, false, "denied"},
		"verified as stored":      {Backup{Manifest: plain, Verified: &Verification{Result: ResultOK, Level: LevelStored}}, true, false, ""},
		"verified as decoded":     {Backup{Manifest: plain, Verified: &Verification{Result: ResultOK, Level: LevelDecoded}}, true, true, ""},
		"verified without result": {Backup{Manifest: plain, Verified: &Verification{Result: ResultUnknown, Level: LevelDecoded}}, true, false, ""},
		"found damaged":           {Backup{Manifest: examined, Verified: &Verification{Result: ResultBad, Level: LevelDecoded}}, false, false, ""},
	} {
		if b := tc.backup; b.Good() != tc.good || b.Proven() != tc.proven || b.Unread() != tc.unread {
			t.Errorf("%s: good %t, proven %t, unread %q; want %t, %t, %q", name, b.Good(), b.Proven(), b.Unread(), tc.good, tc.proven, tc.unread)
		}
	}
}
