package snapshot

import (
	"regexp"
	"slices"
	"strings"
	"testing/fstest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// This file has the checks of TestModel for what a restore needs: the files of the nodes, deleted keys and the current history.

const (
	day   = 24 * time.Hour
	month = 30 * day
)

// chooseFiles decides which files a save includes.
func (s *simulation) chooseFiles(opts *SaveOptions, content string) {
	if s.oneIn(10) || (s.months && s.oneIn(2)) {
		opts.Include = Include{Paths: []string{"/ca.key"}, Root: fstest.MapFS{"ca.key": {Data: []byte(content)}}}
	}
	if s.months && opts.Include.isSet() && s.oneIn(4) {
		opts.Include.Paths = append(opts.Include.Paths, "/missing")
	}
}

func hasAllFiles(b *repository.Backup) bool { return b.Files != nil && b.Files.Omitted == 0 }

// current returns the good backups of the current history.
func (r report) current() []*repository.Backup {
	return slices.DeleteFunc(slices.Clone(r.Backups), func(b *repository.Backup) bool { return !b.Good() || r.OtherHistory(r.cluster, b.Lineage) != "" })
}

func (r report) has(name string) bool {
	return slices.ContainsFunc(r.Backups, func(b *repository.Backup) bool { return b.Name == name })
}

// neededForFiles returns the newest backup with files and that with all, and the same for each host that has saved within a time.
// lastSaves are the last backups of these hosts.
func neededForFiles(all []*repository.Backup, within time.Duration) (needed, lastSaves []string) {
	for _, host := range []string{"", "cp1", "cp2", "cp3"} {
		own := slices.DeleteFunc(slices.Clone(all), func(b *repository.Backup) bool { return !strings.HasPrefix(b.Writer.Host, host) })
		slices.Reverse(own)
		for _, fits := range []func(*repository.Backup) bool{hasAllFiles, func(b *repository.Backup) bool { return b.Files != nil }} {
			if i := slices.IndexFunc(own, fits); i >= 0 && (host == "" || time.Since(own[0].CreatedAt) < within) {
				needed, lastSaves = append(needed, own[i].Name), append(lastSaves, own[0].Name)
			}
		}
	}
	return needed, lastSaves
}

// beforeDeletions returns the first and the newest backup whose keys the next one lacks, and these next ones.
func (s *simulation) beforeDeletions(all []*repository.Backup) (lasts, nexts []string) {
	for i := 1; i < len(all); i++ {
		last, next := s.backups[all[i-1].Name], s.backups[all[i].Name]
		isRecent := time.Since(all[i-1].CreatedAt) < month+day
		if s.savedAfter[all[i].Name] == all[i-1].Name { // else nothing shows that the keys have lasted until then
			isRecent = isRecent || time.Since(all[i].CreatedAt) < month
		}
		if last.born > 0 && last.born != next.born && isRecent {
			n := min(1, len(lasts))
			lasts, nexts = append(lasts[:n], all[i-1].Name), append(nexts[:n], all[i].Name)
		}
	}
	return lasts, nexts
}

// checkNeededStay checks that a prune has kept the files, and the deleted keys.
func (s *simulation) checkNeededStay(before, after report) {
	needed, _ := neededForFiles(before.current(), month)
	if s.isLinear() && !s.skewed {
		lasts, _ := s.beforeDeletions(before.current())
		needed = append(needed, lasts...)
	}
	if s.ordinary {
		needed = append(needed, s.emptied.losses...)
	}
	for _, name := range needed {
		if !after.has(name) {
			s.fail("%s is gone, with its files or its deleted keys", name)
		}
	}
}

// checkSaveOfDeletion checks that a save of an ordinary cluster speaks of vanished keys if, and only if, they have just been deleted.
// It may be silent if that keeps happening. It returns the other warnings.
func (s *simulation) checkSaveOfDeletion(saved *Saved, earlier []*repository.Backup) []string {
	if len(earlier) == 0 {
		return saved.Warnings
	}
	previous := earlier[len(earlier)-1].Name
	s.savedAfter[saved.Manifest.Name] = previous
	if !s.ordinary {
		return saved.Warnings
	}
	born := s.backups[previous].born
	if born == 0 || born == s.now.born {
		return saved.Warnings
	}
	others := slices.DeleteFunc(slices.Clone(saved.Warnings), func(text string) bool {
		return strings.Contains(text, "vanished after backup "+repository.ShortID(previous))
	})
	haveLasted := len(earlier) == 1 || s.backups[earlier[len(earlier)-2].Name].born == born
	if haveLasted && len(others) == len(saved.Warnings) {
		s.fail("the save does not say that the keys of %s are gone", previous)
	}
	return others
}

// checkDeletionsAreNamed checks that list and a restore name the backups before the deletions, and say nothing else.
func (s *simulation) checkDeletionsAreNamed(r report, latest restored) {
	lasts, _ := s.beforeDeletions(r.Backups)
	if after := s.emptied.after; after != "" { // it comes first, and has no time limit
		lasts = append([]string{after}, slices.DeleteFunc(lasts, func(name string) bool { return slices.Contains(s.emptied.losses, name) })...)
	}
	said := slices.Concat(r.lossWarnings(s.repo.url, false), r.VanishedWarnings(s.repo.url, time.Now()))
	names := func(text, name string) bool { return strings.Contains(text, "after backup "+repository.ShortID(name)) }
	if !slices.EqualFunc(said, lasts, names) || latest.said != strings.Join(said, "\n") {
		s.fail("keys were deleted after %q; list says %q, and a restore %q", lasts, said, latest.said)
	}
}

// checkFilesAreNamed checks that a restore names the backup with the files, and that age misses them. It returns the other notes of age.
func (s *simulation) checkFilesAreNamed(r report) []string {
	newest := r.Backups[len(r.Backups)-1]
	needed, _ := neededForFiles(r.Backups, 0)
	if len(needed) == 0 || hasAllFiles(newest) {
		return r.age.Notes
	}
	o, err := repository.OpenBackup(s.Context(), s.repo, s.cluster, "latest", repository.OpenOptions{})
	s.must(err)
	defer o.Close()
	if said := o.FilesElsewhere(s.Context()); needed[0] != newest.Name && !strings.Contains(said, "but backup "+repository.ShortID(needed[0])) {
		s.fail("%s has the files, but a restore says %q", needed[0], said)
	}
	others := slices.DeleteFunc(slices.Clone(r.age.Notes), func(text string) bool { return strings.Contains(text, "files of the node") })
	if !newest.IsFromArchiver() && len(others) == len(r.age.Notes) {
		s.fail("age does not miss the files of %s", needed[0])
	}
	return others
}

var lineageFlag = regexp.MustCompile(`--lineage ([0-9a-f]+)`)

// followPruneAdvice prunes each history that a prune names. The current one must stay whole.
func (s *simulation) followPruneAdvice() {
	s.repo.unreadable = ""
	before, lineages := s.report(), []string{""}
	for i := 0; i < len(lineages); i++ {
		opts := retention.PruneOptions{Last: 1, Cluster: s.cluster, Lineage: lineages[i], DryRun: i == 0, Force: true, Now: time.Now}
		p, err := retention.Prune(s.Context(), s.repo, opts)
		s.must(err)
		for _, d := range p.Decisions {
			if flag := lineageFlag.FindStringSubmatch(strings.Join(d.Reasons, " ")); flag != nil && !slices.Contains(lineages, flag[1]) {
				lineages = append(lineages, flag[1])
			}
		}
	}
	after := s.report()
	for _, b := range before.current() {
		if !after.has(b.Name) {
			s.fail("the advice to prune %q has deleted %s of the current history", lineages[1:], b.Name)
		}
	}
}

// checkNoNewGap checks that list calls nothing missing that could be restored before a prune. Only a true gap may grow, when
// the base after it is pruned.
func (s *simulation) checkNoNewGap(before, after report) {
	for _, w := range after.Windows {
		for _, was := range before.Windows {
			overlaps := func(first, last int64) bool { return max(first, was.First) <= min(last, was.Last) }
			isMissing := overlaps(w.First-w.MissingBefore, w.First-1) || overlaps(w.Last+1, w.Last+w.MissingAfter)
			if isMissing && was.MissingBefore == 0 && was.GapSeconds == 0 {
				s.fail("a part of %+v was pruned, and now list shows a gap: %+v", was, w)
			}
		}
	}
}
