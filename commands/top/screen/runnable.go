package screen

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// runnable is a command that the view may run.
type runnable struct {
	command string
	args    []string // without the name of the program
	effect  string   // what the user must confirm first; "" if the command only reads
	changes bool     // the cluster or a repository
	// savesLocally means that it saves a backup although no repository is configured. The last argument is the folder.
	savesLocally bool
}

const (
	dryRun = "--dry-run"
	// unencrypted ends the question before a backup without a configured repository.
	unencrypted = " It contains all data of the cluster. Unless ETCDKIT_ENCRYPT_TO is set, it is NOT ENCRYPTED."
)

// runnableOf returns a command as the view runs it. ok is false for one that needs a shell, another host or a value of
// the user, and for one that removes a member.
func runnableOf(command string) (r runnable, ok bool) {
	words, ok := hint.ShellWords(command)
	if !ok || len(words) < 2 || words[0] != "etcdkit" {
		return r, false
	}
	r = runnable{command: command, args: words[1:]}
	for words = r.args; len(words) > 0 && strings.HasPrefix(words[0], "--") && strings.Contains(words[0], "="); {
		words = words[1:] // a connection flag
	}
	is := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			path := strings.Fields(name)
			return len(words) >= len(path) && slices.Equal(words[:len(path)], path)
		})
	}
	last := len(words) - 1
	isPlan := last > 0 && words[last] == dryRun && !strings.HasPrefix(words[last-1], "-") // otherwise it could be the value of a flag
	switch {
	case is("health"):
		return r, last == 0
	case is("alarm list", "check consistency", "db du", "kube describe", "kube get", "kube history"),
		is("alarm recover", "defrag-all", "member replace") && isPlan:
		return r, true
	case is("get", "watch"):
		r.effect = "It shows the value on this screen, even if it is a secret."
		return r, true
	case is("snapshot save "+LocalRepository) && last == 2:
		r.savesLocally = true
		r.effect = "No repository is configured, so it saves a backup to " + LocalRepository + " in the current directory." + unencrypted
	case is("snapshot save") && last == 2: // without a repository, the flags of the connection could select another one
		r.effect = "It saves a backup. If the repository has rules for retention, it then deletes old backups."
	case is("defrag-all"):
		r.effect = "A member serves no requests while it is defragmented. A leader first hands over its role. The command checks that the others keep the quorum."
	case is("move-leader"):
		r.effect = "The member that leads at that moment hands over its role. Requests may fail for a moment."
	case is("member promote"):
		r.effect = "The learner gets a vote, so it counts for the quorum."
	case is("alarm recover"):
		r.effect = "It compacts the history, which cannot be undone. It then defragments the members and disarms the alarm."
	default:
		return r, false
	}
	r.changes = true
	return r, true
}

// savingTo returns a command that saves a backup with another folder or bucket. The slash keeps it from replacing a file.
func (r runnable) savingTo(place, home string) runnable {
	place = strings.TrimSuffix(place, "/") + "/"
	if strings.HasPrefix(place, "~/") && home != "" {
		place = strings.TrimSuffix(home, "/") + place[1:]
	} else if strings.HasPrefix(place, "-") {
		place = "./" + place
	}
	r.args = append(slices.Clone(r.args[:len(r.args)-1]), place)
	r.command = hint.ShellLine(append([]string{"etcdkit"}, r.args...)...)
	r.effect = "It saves a backup to " + place + "." + unencrypted
	return r
}

// allows reports whether the user may run a command in this view.
func (v viewState) allows(r runnable) bool { return !r.changes || !v.readOnly }

// planned returns the command that carries out a dry run, if the view may run it.
func (r runnable) planned() (runnable, bool) {
	command, isPlan := strings.CutSuffix(r.command, " "+dryRun)
	next, ok := runnableOf(command)
	return next, isPlan && ok
}
