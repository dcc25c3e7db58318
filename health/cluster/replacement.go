package cluster

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// ReplaceCommand returns the command of distro.ReplaceArgs, to append to an explanation.
func ReplaceCommand(m Member) string { return hint.Command(distro.ReplaceArgs(m.InRoster())...) }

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

// Next returns the next step. The note in the cluster does not tell whether the command still runs.
func (r Replacement) Next() string {
	return "no action is needed while `member replace` runs. If it was interrupted, resume it:" + r.ResumeCommand()
}

// ReplacementBy returns the replacement in progress of which the member is the new one, or nil.
func (c Cluster) ReplacementBy(m Member) *Replacement {
	i := slices.IndexFunc(c.Replacing, func(r Replacement) bool { return m.Learner && SharesURL(r.PeerURLs, m.PeerURLs) })
	if i < 0 {
		return nil
	}
	return &c.Replacing[i]
}

// ReplacementOf returns the replacement in progress of which the member is the old one, or nil.
func (c Cluster) ReplacementOf(m Member) *Replacement {
	i := slices.IndexFunc(c.Replacing, func(r Replacement) bool { return strings.TrimLeft(r.OldID, "0") == strings.TrimLeft(m.IDHex, "0") })
	if i < 0 {
		return nil
	}
	return &c.Replacing[i]
}
