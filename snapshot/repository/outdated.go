package repository

import (
	"context"
	"encoding/json"
	"slices"
	"time"
)

// keptRecords is the number of records of one kind that stay. A reader may have listed the last but one as the newest.
const keptRecords = 2

// OutdatedRecords returns the "unchanged" and verification records that no longer change any answer, each with its signature. The
// listing must be that of one cluster. It ignores the records of the backups with the deleted names.
func (l *Listing) OutdatedRecords(ctx context.Context, now time.Time, deleted map[string]bool) (outdated [][]string) {
	add := func(keys ...string) {
		for _, key := range keys {
			outdated = append(outdated, slices.DeleteFunc([]string{key, key + SignatureSuffix}, func(key string) bool { return !l.Keys[key] }))
		}
	}
	var newest time.Time // of a backup
	for _, o := range l.Manifests {
		if !InFuture(o.At, now) {
			newest = o.At
		}
		if !deleted[o.Base] {
			add(l.outdatedVerifications(ctx, o.Base)...)
		}
	}
	var current []string
	ofVerified := l.seenOfVerified()
	for _, o := range l.Seen {
		switch key := o.Cluster + "/" + o.Base + SeenSuffix; {
		case slices.Contains(ofVerified, o):
		case o.At.Before(newest):
			add(key)
		case !InFuture(o.At, now):
			current = append(current, key)
		}
	}
	add(l.replaced(ctx, current)...)
	return outdated
}

// seenOfVerified returns the last "unchanged" record of the newest verified backup, if a later backup exists. It says how long
// the verified one was current. Names have a precision of one second, so there can be several candidates.
func (l *Listing) seenOfVerified() (last []Object) {
	isProof := func(key string) bool {
		v := outlineOf(key)
		return v != nil && v.Result == ResultOK && v.Level.depth() >= LevelDecoded.depth()
	}
	var next time.Time
	for _, b := range slices.Backward(l.Manifests) {
		if !slices.ContainsFunc(l.Records[b.Base], isProof) {
			next = b.At
			continue
		}
		for _, o := range l.Seen {
			switch {
			case o.At.Equal(next):
				last = append(last, o)
			case o.At.Before(next) && !o.At.Before(b.At):
				last = []Object{o}
			}
		}
		break
	}
	return last
}

// outdatedVerifications returns the records of a backup that later ones with the same result and level have replaced.
func (l *Listing) outdatedVerifications(ctx context.Context, name string) (keys []string) {
	type kind struct {
		Result
		Level
	}
	alike := make(map[kind][]string)
	for _, key := range slices.Sorted(slices.Values(l.Records[name])) {
		if v := outlineOf(key); v != nil {
			alike[kind{v.Result, v.Level}] = append(alike[kind{v.Result, v.Level}], key)
		}
	}
	for _, records := range alike {
		keys = append(keys, l.replaced(ctx, records)...)
	}
	return keys
}

// replaced returns all but the last of some records, which are sorted by time. It returns nothing unless the last one is valid,
// because a damaged or forged record must not displace the others.
func (l *Listing) replaced(ctx context.Context, keys []string) []string {
	if len(keys) <= keptRecords {
		return nil
	}
	if raw, err := readSmall(ctx, l.Repo, keys[len(keys)-1]); err != nil || !json.Valid(raw) {
		return nil
	}
	return keys[:len(keys)-keptRecords]
}
