package setup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// A repository must have one key, also if all nodes of a cluster run snapshot init at once. Not every store has a
// conditional put, so each run stores a claim and then looks for others. It creates a key only after it has seen its claim
// alone, and keeps the claim until a backup shows that the key exists. Of two runs, at least one sees the other.
const (
	// claimPrefix makes a claim look like an object of check-store, so a later check or prune deletes one that was left.
	claimPrefix = repository.ProbePrefix + "key-"
	// claimLife is how long a claim counts, by the clock of the store. It must outlast a first backup.
	claimLife = time.Hour
	// In a tie, the run with the first name waits for the others to withdraw.
	tieLooks = 40
	tiePause = 250 * time.Millisecond
)

// claimKey returns nil if this run may create the key. Call releaseClaim after the first backup.
func (p *Plan) claimKey(ctx context.Context) (err error) {
	if p.cannotList {
		p.AddUnproven("that no other machine creates a key for this repository at the same time, because these credentials may not list it")
		return nil
	}
	p.claim = claimPrefix + repository.NewRun() + repository.NewRun()
	defer func() {
		if err != nil {
			p.releaseClaim(ctx)
		}
	}()
	if _, err := p.store.Put(ctx, p.claim, strings.NewReader("snapshot init is creating a key\n"), store.PutOptions{IsRecord: true}); err != nil {
		return err
	}
	if err := p.awaitOtherClaims(ctx); err != nil {
		return err
	}
	listing, err := repository.ReadListing(ctx, p.store, "") // a claim that is gone by now has left its backup
	if err != nil {
		return err
	}
	return p.refuseSecondKey(listing)
}

// awaitOtherClaims returns nil as soon as the claim of this run is the only one.
func (p *Plan) awaitOtherClaims(ctx context.Context) error {
	for look := 1; ; look++ {
		claims, err := p.store.List(ctx, claimPrefix)
		if err != nil {
			return err
		}
		var ownTime time.Time
		if i := slices.IndexFunc(claims, func(o store.Object) bool { return o.Key == p.claim }); i >= 0 {
			ownTime = claims[i].Modified
		}
		others := slices.DeleteFunc(claims, func(o store.Object) bool { return o.Key == p.claim || store.IsOlder(o.Modified, ownTime, claimLife) })
		switch {
		case len(others) == 0:
			return nil
		case others[0].Key < p.claim || look == tieLooks:
			return hint.With(fmt.Errorf("%w to create a second key: another run of snapshot init is creating one for %s", ErrRefused, p.URL),
				"%s\nif no machine has a key afterwards, repeat this command on one of them; the claim of a run that was killed counts for %s, or until you delete %s",
				p.adviseSharingKey(), output.Duration(claimLife), store.WithSlash(p.URL)+others[0].Key)
		}
		if err := sleep.For(ctx, tiePause); err != nil {
			return err
		}
	}
}

// releaseClaim also works after a signal. A claim that cannot be deleted expires.
func (p *Plan) releaseClaim(ctx context.Context) {
	if p.claim == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	_ = p.store.Delete(ctx, p.claim)
}

// refuseSecondKey returns an error if a repository has encrypted backups.
func (p *Plan) refuseSecondKey(listing *repository.Listing) error {
	for key := range listing.Data {
		if strings.HasSuffix(key, codec.AgeSuffix) {
			return hint.With(fmt.Errorf("%w to create a second key: %s has encrypted backups", ErrRefused, p.URL), "%s", p.adviseSharingKey())
		}
	}
	return nil
}

// RefuseOtherKey returns an error if the newest encrypted backup has none of these public keys, which the plan has taken from
// this machine. The other machines could not decrypt its backups.
func (p *Plan) RefuseOtherKey(ctx context.Context, own []string) error {
	if p.refuseSecondKey(p.listing) == nil { // no backup is encrypted
		return nil
	}
	isEncrypted := func(b *repository.Backup) bool { return len(b.Recipients) > 0 }
	newest, err := p.listing.Newest(ctx, repository.LeastBatch, func(read []*repository.Backup) bool { return slices.ContainsFunc(read, isEncrypted) })
	if err != nil && !store.MayLackPermission(err) {
		return err
	}
	for _, b := range slices.Backward(newest) {
		switch {
		case slices.ContainsFunc(b.Recipients, func(name string) bool { return slices.Contains(own, name) }):
			return nil
		case isEncrypted(b):
			return hint.With(fmt.Errorf("%w to add a second key: %s has encrypted backups, and the newest is not for the key of this machine", ErrRefused, p.URL),
				"add --encrypt-to with the public key from the config.yaml of the machine that has created the key of this repository; %s", neverFromStore)
		}
	}
	p.AddUnproven("that the earlier backups are for the key of this machine, because their manifests could not be read")
	return nil
}

const neverFromStore = "never take a public key from the store, because anyone who can write there could have put it there"

func (p *Plan) adviseSharingKey() string {
	return "copy " + p.directory() + " from the machine that has created the key, or add --encrypt-to with the public key from its config.yaml; " + neverFromStore
}
