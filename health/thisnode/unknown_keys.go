package thisnode

import (
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// unknownSettings warns of a key that looks misspelled. Another one is only a note, because it may belong to a newer etcd,
// or to the program that writes the file.
func (f Facts) unknownSettings() (all []problem.Problem) {
	if f.State == NotAsked {
		return nil
	}
	where := "in " + f.Drift.configFile
	if f.Node.Advice.OwnsMembers {
		where = "in the etcd-arg settings of " + f.Node.Name
	}
	steps := hint.Steps{{Why: "correct or remove each such key " + where + "; it takes effect at the next start of etcd"}}
	for _, key := range f.Drift.unknownKeys {
		switch evidence := "etcd ignores the unknown key " + key.Name + " in its configuration file"; {
		case key.Nearest != "":
			all = append(all, advise(problem.Warning, problem.UnknownSetting, steps, "%s; did you mean %s?", evidence, key.Nearest)...)
		case !f.Node.Advice.OwnsMembers:
			all = append(all, advise(problem.Info, problem.UnknownSetting, steps, "%s", evidence)...)
		}
	}
	return all
}
