package jobs

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// localCluster names the cluster of a job that selects none.
const localCluster = "the etcd of this machine"

// selector is the flag that selects the cluster of a job. The zero value is the etcd that the job finds on this machine.
type selector struct{ flag, value string }

// shownValue hides the password that a mistyped endpoint may contain.
func (c selector) shownValue() string {
	if c.flag == "endpoints" {
		return strings.Join(etcd.Shown(strings.Split(c.value, ",")), ",")
	}
	return c.value
}

func (c selector) String() string { return strings.TrimSpace(c.flag + " " + c.shownValue()) }

// isAddress reports whether the cluster is selected without the configuration file or discovery.
func (c selector) isAddress() bool { return c.flag == "endpoints" || c.flag == "discovery-srv" }

// firstSelector returns the first flag that selects a cluster and has a value.
func firstSelector(valueOf func(flag string) string) selector {
	for _, flag := range []string{"endpoints", "discovery-srv", "context", "discover"} {
		value := valueOf(flag)
		if value != "" {
			return selector{flag, value}
		}
	}
	return selector{}
}

func selectorIn(values map[string][]string) selector {
	return firstSelector(func(flag string) string { return strings.Join(values[flag], ",") })
}

func (s jobSettings) selectorInVariables() selector {
	return firstSelector(func(flag string) string {
		suffix := strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
		return cmp.Or(s.variables["ETCDKIT_"+suffix], s.variables["ETCDCTL_"+suffix])
	})
}

// selector returns what selects the cluster of the job's command. For a job that does not connect, that is the cluster
// whose backups it checks or prunes, as far as the settings show it.
func (s jobSettings) selector() selector {
	var ofRepository selector
	context, shared := s.target().Context, s.selectorInVariables()
	if context != "" && !shared.isAddress() {
		ofRepository = selector{"context", context}
	}
	if !s.kind.Traits().UsesCluster {
		shared = selector{}
	}
	return cmp.Or(selectorIn(s.values), ofRepository, shared)
}

// cluster says what selects the cluster of the job, or "".
func (s jobSettings) cluster() string { return s.selector().String() }

// contextOfRepository returns the context that a job passes for the repository that it names, or "". The endpoints in the
// variables are those of @main, but would override the cluster of any repository. Without them, a check gets no context,
// so that it needs neither the cluster nor its certificates. s has only the job's own values.
func (s jobSettings) contextOfRepository() string {
	context := s.target().Context
	if context == s.variables[scheduler.ContextVariable] || selectorIn(s.values).flag != "" {
		return ""
	}
	if s.selectorInVariables().isAddress() || slices.Contains([]scheduler.Kind{scheduler.Backup, scheduler.Prune}, s.kind) {
		return context
	}
	return ""
}

// repositoryOfContext returns the repository of the job's own context as @NAME, or "". s has only the job's own values.
func (s jobSettings) repositoryOfContext() string {
	context := s.values.First("context")
	if context == "" || s.config == nil || s.repository() != "" || !s.kind.Traits().UsesRepository {
		return ""
	}
	name := s.config.RepositoryOfContext(context)
	if name == "" {
		return ""
	}
	return "@" + name
}
