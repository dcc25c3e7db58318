package secrets

import "slices"

// Conclude sets Done if no step is left. Call it after the last change of Next. A snapshot or a part of
// a data directory says too little about its cluster, and so does a live cluster without its configuration.
func (r *Report) Conclude(opts Options, isLive bool) {
	hasDoubts := len(r.Warnings)+len(r.Weaknesses)+len(r.OtherPrefixes)+r.NotOpened+r.CannotTell > 0 ||
		slices.ContainsFunc(r.Places, func(p Coverage) bool { return !p.Read }) ||
		len(inState(r, Live, Stale)) > 0
	switch {
	case len(r.Next) > 0 || hasDoubts:
	case isLive && opts.Config != nil && opts.wants(Live):
		r.Done = "nothing is left to do for the current objects"
	case len(r.NotLookedAt) > 0:
	case len(inState(r, WAL, clearStates()...)) > 0:
		r.Done = "nothing is left to do on this member, if you have changed the credentials that were in clear text. " +
			"The WAL only has to age out: the scan reports it until etcd has written about 320 MB more, which can take days. " +
			"Backups from before the encryption have the clear text until they are pruned"
	default:
		r.Done = "nothing is left to do on this member"
	}
	if r.Done != "" && slices.ContainsFunc(r.Summary, func(c Count) bool { return c.State == Stale }) {
		r.Done += ". Only old copies are stale; keep their key while a backup needs it"
	}
}
