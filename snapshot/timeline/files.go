package timeline

import (
	"slices"
	"time"
)

// Files says how many of the files that were to be saved with a backup it has.
type Files int

// The amounts of files, the best last.
const (
	NoFiles Files = iota
	SomeFiles
	AllFiles
)

const (
	// mostHosts limits the hosts whose files stay. A container can have another name in each run.
	mostHosts = 9
	// nearFiles is the number of backups with files among which each host is expected to have one.
	nearFiles = 2 * mostHosts
)

// ReplacesFilesOf reports whether the files of a backup are worth at least as much as those of an earlier one.
func (b *Backup) ReplacesFilesOf(earlier *Backup) bool {
	lacksNodeFiles := earlier.OfNode && !b.OfNode
	return b.isGood() && b.Files >= earlier.Files && !lacksNodeFiles
}

// lastFiles is a backup whose files no later one of its host replaces.
type lastFiles struct {
	*Backup
	isNewest bool      // no other host replaces them either
	until    time.Time // when the Grace of its host ends
	witness  *Backup   // see graceAfter
}

// lastFiles returns the last files of the history and of its newest hosts.
//
// Each host has files of its own, such as its certificates, so the files of another host do not replace them. A host can have
// several entries: if its newest files are incomplete, its last complete ones count, too.
func (h *History) lastFiles() (all []lastFiles) {
	lastSave := map[string]*Backup{} // by host
	hosts := map[string]bool{}
	for _, b := range slices.Backward(h.Backups) {
		if lastSave[b.Host] == nil {
			lastSave[b.Host] = b
		}
		replaces := func(later lastFiles) bool { return !later.Unread && later.ReplacesFilesOf(b) }
		isReplaced := slices.ContainsFunc(all, func(later lastFiles) bool { return later.Host == b.Host && replaces(later) })
		if !b.isGood() || b.Files == NoFiles || isReplaced {
			continue
		}
		f := lastFiles{Backup: b, isNewest: !slices.ContainsFunc(all, replaces)}
		f.until, f.witness = graceAfter(b, lastSave[b.Host])
		if f.isNewest || hosts[b.Host] || len(hosts) < mostHosts {
			all = append(all, f)
			hosts[b.Host] = true
		}
	}
	return all
}

// keepFiles keeps the newest files, and those of each host that has saved within the Grace.
func (n *planner) keepFiles() {
	for _, f := range n.History.lastFiles() {
		isCurrent := n.Now.Before(f.until)
		if f.isNewest {
			n.keepFor(NewestFiles, f.Backup)
		}
		if isCurrent {
			n.keepWithExpiry(f.until, FilesOfHost, f.Backup)
			n.keepWithExpiry(f.until, LastOfHost, f.witness)
		}
	}
}

// needToKeepFiles asks for backups that may replace the files of those to delete. If none is near, the one to delete stays, so a host
// that is gone does not make each prune read everything. Only deleting the last files of a host needs that.
func (h *History) needToKeepFiles(toDelete map[*Backup]bool, now time.Time) (n Need) {
	for _, f := range h.lastFiles() {
		if !toDelete[f.Backup] {
			continue
		}
		later := slices.DeleteFunc(slices.Clone(h.t.facts.WithFiles), func(name string) bool { return name <= f.Name })
		near := min(nearFiles, len(later))
		n = Need{Backups: h.t.Unread(later[:min(1, near)]...)}.or(func() Need { // with one host, the next one is enough
			return Need{Backups: h.t.Unread(slices.Concat(later[:near], later[len(later)-near:])...)}
		})
		if n.IsEmpty() && !f.isNewest && !now.Before(f.until) {
			n = h.t.needOlder()
		}
		if !n.IsEmpty() {
			break
		}
	}
	return n
}

// BetterFiles returns the newest good backup of the same history with the most files, or nil if none has more than b.
func (b *Backup) BetterFiles() *Backup {
	for files := AllFiles; files > b.Files && b.History() != nil; files-- {
		if found := Newest(b.History().Backups, func(other *Backup) bool { return other.isGood() && other.Files == files }); found != nil {
			return found
		}
	}
	return nil
}

// NeedForFiles asks for the newest backups with files, until one has all. Unless it is thorough, it gives up after a few.
func (t *Timeline) NeedForFiles(thorough bool) Need {
	names, read := t.facts.WithFiles, t.backupsByName()
	if !thorough {
		names = names[max(0, len(names)-nearFiles):]
	}
	for i, name := range slices.Backward(names) {
		switch b := read[name]; {
		case b == nil:
			batch := len(names) - i // doubles with each step
			return Need{Backups: t.Unread(names[max(0, i+1-batch) : i+1]...), Optional: true}
		case b.isGood() && b.Files == AllFiles:
			return Need{}
		}
	}
	return Need{}
}

// LackingFiles returns the newest backup if its files are incomplete, or if it has none although an earlier one has. An archiver
// need not save the files that another job saves. It returns nil if all is well. h can be nil.
func (h *History) LackingFiles() *Backup {
	latest := h.Latest(false)
	if latest == nil {
		return nil
	}
	if better := latest.BetterFiles(); better != nil && !better.FromArchiver {
		latest = Newest(h.Backups, func(b *Backup) bool { return b.isGood() && (!b.FromArchiver || b.Files != NoFiles) })
	}
	if latest.Files == SomeFiles || latest.BetterFiles() != nil {
		return latest
	}
	return nil
}
