package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcdkit/etcdkit/health/problem"
)

// downgrade reports an enabled downgrade. Until it is cancelled, the cluster accepts members of
// an older version.
func (j *judge) downgrade() {
	for _, m := range j.facts.Members {
		if m.Status != nil && m.Status.DowngradeTarget != "" {
			j.find(problem.Info, "", problem.DowngradeEnabled, "finish the downgrade on every member, or cancel it:\n  etcdkit downgrade cancel",
				"a downgrade to %s is enabled", m.Status.DowngradeTarget)
			return
		}
	}
}

// versions judges the version of each member and the differences between them.
func (j *judge) versions() {
	minors := map[string][]string{}
	var lowest, highest *semver.Version
	for _, m := range j.facts.Members {
		if m.Status == nil {
			continue
		}
		v, err := semver.NewVersion(m.Status.Version)
		if err != nil {
			j.gap(m.Label(), problem.GroupVersion, fmt.Sprintf("version %q: %v", m.Status.Version, err))
			continue
		}
		if why, fixed := knownBad(v); why != "" {
			j.find(problem.Warning, m.Label(), problem.FaultyVersion, "upgrade to "+fixed+" or newer", "etcd %s: %s", v, why)
		}
		minor := fmt.Sprintf("%d.%d", v.Major, v.Minor)
		minors[minor] = append(minors[minor], m.Label())
		if lowest == nil || v.LessThan(*lowest) {
			lowest = v
		}
		if highest == nil || highest.LessThan(*v) {
			highest = v
		}
	}
	if len(minors) < 2 {
		return
	}
	var parts []string
	for minor, who := range minors {
		slices.Sort(who)
		parts = append(parts, minor+" on "+strings.Join(who, ", "))
	}
	slices.Sort(parts)
	severity := problem.Warning
	if highest.Major != lowest.Major || highest.Minor > lowest.Minor+1 {
		severity = problem.Critical
	}
	j.find(severity, "", problem.MixedVersions, "finish the upgrade or the downgrade", "the members run different minor versions: %s",
		strings.Join(parts, "; "))
}

// knownBad returns the serious bug of a patch release, and the release that fixes it.
func knownBad(v *semver.Version) (why, fixed string) {
	within := func(from, to string) bool {
		return !v.LessThan(*semver.New(from)) && v.LessThan(*semver.New(to))
	}
	switch {
	case within("3.5.0", "3.5.3"):
		return "members can lose consistency after a crash under load (etcd-io/etcd#13766)", "3.5.35"
	case within("3.5.3", "3.5.6"):
		return "a crash during a defragmentation, or authentication, can corrupt data (etcd-io/etcd#14685, #14571)", "3.5.35"
	case within("3.4.0", "3.4.22"):
		return "authentication can corrupt data (etcd-io/etcd#14571)", "3.4.22"
	default:
		return "", ""
	}
}
