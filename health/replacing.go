package health

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// ReplacePrefix is the prefix of the keys in which `member replace` notes what it is doing.
const ReplacePrefix = "etcdkit/replace/"

// Replacement is a member replacement in progress.
type Replacement struct {
	Old      string   `json:"old"` // as the user named it
	OldID    string   `json:"oldID"`
	OldName  string   `json:"oldName"`
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
}

// ResumeCommand returns the command that resumes the replacement.
func (r Replacement) ResumeCommand() string {
	return hint.Command("etcdkit", "member", "replace", r.OldID, "--name", r.Name, "--peer-urls", strings.Join(r.PeerURLs, ","))
}

// next returns the next step. The note in the cluster does not tell whether the command still runs.
func (r Replacement) next() string {
	return "no action is needed while `member replace` runs. If it was interrupted, resume it:" + r.ResumeCommand()
}

// replacing returns the replacements in progress. It reads them only if the cluster has a learner, because each
// replacement begins with one. Without permission to read them, none are known.
func replacing(ctx context.Context, probes []*probe, opts Options) (all []Replacement) {
	voter := slices.IndexFunc(probes, func(p *probe) bool { return p.Speaks() })
	if voter < 0 || !slices.ContainsFunc(probes, func(p *probe) bool { return p.Listed && p.Learner }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, opts.timeout())
	defer cancel()
	resp, err := probes[voter].client.Get(ctx, ReplacePrefix, clientv3.WithPrefix(), clientv3.WithSerializable())
	if err != nil {
		return nil
	}
	for _, kv := range resp.Kvs {
		var r Replacement
		if json.Unmarshal(kv.Value, &r) == nil {
			all = append(all, r)
		}
	}
	return all
}

// replacement returns the replacement in progress of which the member is the new one, or nil.
func (c Cluster) replacement(m Member) *Replacement {
	i := slices.IndexFunc(c.Replacing, func(r Replacement) bool { return m.Learner && SharesURL(r.PeerURLs, m.PeerURLs) })
	if i < 0 {
		return nil
	}
	return &c.Replacing[i]
}

// replacedBy returns the replacement in progress of which the member is the old one, or nil.
func (c Cluster) replacedBy(m Member) *Replacement {
	i := slices.IndexFunc(c.Replacing, func(r Replacement) bool { return strings.TrimLeft(r.OldID, "0") == strings.TrimLeft(m.IDHex, "0") })
	if i < 0 {
		return nil
	}
	return &c.Replacing[i]
}

// neverStarted reports a member that has been added but not started.
func (j *judge) neverStarted(m Member) {
	where := strings.Join(m.PeerURLs, ", ")
	switch r := j.facts.Cluster.replacement(m); {
	case r != nil:
		j.find(Warning, m.Label(), problem.NeverStarted, "start etcd there; the replacement then continues. If its command was interrupted, resume it:"+r.ResumeCommand(),
			"%s is being added at %s to replace %s, and has never started", r.Name, where, r.OldName)
	case m.Learner:
		j.find(Warning, m.Label(), problem.NeverStarted, startNext, "this learner is being added at %s, and has never started", where)
	default:
		j.find(Warning, m.Label(), problem.NeverStarted, startNext, "%s", m.Error)
	}
}
