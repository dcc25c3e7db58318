package etcdlog

import (
	"testing"
	"time"
)

func TestALeaderWhoseEntryOvertakesTheVote(t *testing.T) {
	t.Parallel()
	const preVote = "a [logterm: 2, index: 9, vote: 0] cast MsgPreVote for c [logterm: 2, index: 9] at term 2"
	for name, tc := range map[string]struct {
		texts []string
		want  Kind
	}{
		"a follower":                      {[]string{"raft.node: a changed leader from b to c at term 3"}, Transfer},
		"a follower after a pre-vote":     {[]string{preVote, "raft.node: a changed leader from b to c at term 3"}, Election},
		"the first leader, in a cut log":  {[]string{"raft.node: a elected leader a at term 2"}, Join},
		"the first one after split votes": {[]string{"a is starting a new election at term 1", "raft.node: a elected leader a at term 4"}, Join},
		"a leader that has stalled":       {[]string{"raft.node: a changed leader from a to c at term 3"}, Election},
	} {
		var l leaders
		var last Event
		for _, text := range tc.texts {
			last = l.observe(Message{Time: time.Unix(1e9, 0), Text: text})
		}
		if last.Kind != tc.want {
			t.Errorf("%s: got kind %d, want %d", name, last.Kind, tc.want)
		}
	}
}
