package encryption

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

const (
	// With this type, no answer has the data of a Secret.
	onlyMetadata = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"

	sideBySide = 5 // requests
	// rounds is how often a rewrite turns to a Secret that the scan still finds.
	rounds = 3
	// postponements is how often the API server can ask for a later attempt at a Secret in one round.
	postponements = 5
)

// errStalled ends the requests of a rewrite that has had no success for Options.Patience.
var errStalled = errors.New("no request succeeds")

// Secret names a Secret.
type Secret struct{ Namespace, Name string }

func (s Secret) String() string { return s.Namespace + "/" + s.Name }

// Progress counts the Secrets of one round of a rewrite.
type Progress struct{ Rewritten, Failed, Total int }

// rewriter makes the API server store those Secrets anew that a scan finds without the current key.
type rewriter struct {
	*Plan
	answers map[Secret]error // to the last request for each Secret
	stall   *time.Timer      // ends the requests, unless one succeeds before

	mu        sync.Mutex
	notBefore time.Time // from Retry-After, for all requests
}

// rewriteSecrets returns how many Secrets it has rewritten, and those that the last scan has still found.
func (p *Plan) rewriteSecrets(ctx context.Context, own ring) (rewritten int, left []NotRewritten, err error) {
	config, err := kube.ParseEncryptionConfig(own.text())
	if err != nil {
		return 0, nil, err
	}
	requests, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	w := &rewriter{Plan: p, answers: map[Secret]error{}}
	for round := 0; ; round++ {
		found, err := p.host.Outdated(ctx, config)
		if err != nil {
			return 0, nil, fmt.Errorf("scan the Secrets: %w", err)
		}
		todo := slices.DeleteFunc(slices.Collect(maps.Keys(found)), func(s Secret) bool { return !mayPass(w.answers[s]) })
		if len(todo) == 0 || round == rounds || requests.Err() != nil {
			rewritten, left = w.result(found)
			return rewritten, left, context.Cause(ctx)
		}
		if round == 0 {
			w.stall = time.AfterFunc(p.Patience, func() { stop(errStalled) })
			defer w.stall.Stop()
		} else {
			w.postpone(p.Interval)
		}
		if err := w.patchAll(requests, inTurns(todo)); err != nil {
			return 0, nil, err
		}
	}
}

// mayPass reports whether another request can have another answer. That includes a success that the scan has not confirmed.
func mayPass(err error) bool {
	status := apiserver.StatusOf(err)
	return status == 0 || status == http.StatusConflict || status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
}

// inTurns lets the namespaces take turns, and mixes the names in each one. A webhook that hangs usually selects a
// namespace or an application, whose Secrets must not be in the way of all others.
func inTurns(all []Secret) []Secret {
	hashes, turns, counts := map[Secret]string{}, map[Secret]int{}, map[string]int{}
	for _, s := range all {
		hashes[s] = hashOf([]byte(s.String()))
	}
	slices.SortFunc(all, func(a, b Secret) int { return cmp.Compare(hashes[a], hashes[b]) })
	for _, s := range all {
		turns[s] = counts[s.Namespace]
		counts[s.Namespace]++
	}
	slices.SortStableFunc(all, func(a, b Secret) int { return turns[a] - turns[b] })
	return all
}

// patchAll records the answers until ctx ends. Its error means that etcd refuses all writes.
func (w *rewriter) patchAll(ctx context.Context, todo []Secret) error {
	type answer struct {
		Secret
		err error
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	queue, answers := make(chan Secret, len(todo)), make(chan answer)
	for _, s := range todo {
		queue <- s
	}
	close(queue)
	var workers sync.WaitGroup
	for range sideBySide {
		workers.Go(func() {
			for s := range queue {
				if w.awaitTurn(ctx) != nil {
					return
				}
				answers <- answer{s, w.patch(ctx, s)}
			}
		})
	}
	go func() {
		workers.Wait()
		close(answers)
	}()
	var fatal error
	progress := Progress{Total: len(todo)}
	w.Rewriting(progress)
	for a := range answers {
		if a.err == nil {
			progress.Rewritten++
			w.stall.Reset(w.Patience)
		} else {
			progress.Failed++
		}
		if isNoSpace(a.err) {
			fatal = rpctypes.ErrNoSpace // only the known text, because an admission webhook can quote the Secret
			stop()
		}
		if isCutOff := errors.Is(a.err, errStalled) || errors.Is(a.err, context.Canceled); !isCutOff {
			w.answers[a.Secret] = a.err
		}
		w.Rewriting(progress)
	}
	return fatal
}

// patch sends a Secret an empty patch. The API server then stores it anew unless it has the current key, also if it is
// immutable. Unlike a replacement, that cannot undo the write of another client.
func (w *rewriter) patch(ctx context.Context, s Secret) error {
	path := "/api/v1/namespaces/" + url.PathEscape(s.Namespace) + "/secrets/" + url.PathEscape(s.Name)
	for attempt := 0; ; attempt++ {
		err := w.api.Do(ctx, w.api.own, apiserver.Request{Method: http.MethodPatch, Path: path, Accept: onlyMetadata, Body: struct{}{}}, nil)
		pause := apiserver.RetryAfter(err)
		if pause == 0 && apiserver.StatusOf(err) != http.StatusTooManyRequests {
			return err
		}
		w.postpone(cmp.Or(pause, w.Interval))
		if attempt == postponements || w.awaitTurn(ctx) != nil {
			return err
		}
	}
}

// postpone holds back all further requests.
func (w *rewriter) postpone(pause time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if until := time.Now().Add(pause); until.After(w.notBefore) {
		w.notBefore = until
	}
}

func (w *rewriter) awaitTurn(ctx context.Context) error {
	for {
		w.mu.Lock()
		pause := time.Until(w.notBefore)
		w.mu.Unlock()
		if pause <= 0 {
			return context.Cause(ctx)
		}
		if err := sleep.For(ctx, pause); err != nil {
			return err
		}
	}
}

// result compares the answers with the last scan.
func (w *rewriter) result(found map[Secret]string) (rewritten int, left []NotRewritten) {
	for s, err := range w.answers {
		if _, isLeft := found[s]; err == nil && !isLeft {
			rewritten++
		}
	}
	for s, key := range found {
		one := NotRewritten{Namespace: s.Namespace, Name: s.Name, Key: key, Cause: "the rewrite has ended, because no request has succeeded for " + output.Duration(w.Patience)}
		if err, hasAnswer := w.answers[s]; hasAnswer {
			one.Cause = causeOf(err)
		}
		left = append(left, one)
	}
	slices.SortFunc(left, func(a, b NotRewritten) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return rewritten, left
}
