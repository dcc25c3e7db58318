package store

import (
	"errors"
	"net/http"
	"path"
	"slices"
	"sync"
	"syscall"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
)

// errFailing means that a request has used up its retries, and that those for several other objects have failed since.
var errFailing = errors.New("the store keeps failing")

// IsDown reports whether an error concerns the whole store, so that the requests for other objects would fail, too.
func IsDown(err error) bool { return errors.Is(err, ErrUnreachable) || errors.Is(err, errFailing) }

// IsFull reports whether a store has no room for an object.
func IsFull(err error) bool {
	if resp, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return resp.StatusCode == http.StatusInsufficientStorage || resp.Code == "QuotaExceeded" || resp.Code == "XMinioAdminBucketQuotaExceeded"
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, freespace.ErrTooLittle)
}

// failingObjects is the number of further objects that must fail in a row before the whole store counts as failing. Some stores
// answer with a server error for one damaged object.
const failingObjects = 3

// Outage lets the requests of a command share one Options.RetryFor. After a request has used it up, similar ones are sent only
// once, until one of them succeeds. The zero value is ready for use. With a nil Outage, each request has all its retries.
type Outage struct {
	mu sync.Mutex
	// failed has an entry for each scope in which a request was given up: its object, and those that have failed at their only try since.
	failed map[scope][]string
}

// scope is a group of similar requests. An empty field matches all.
type scope struct{ verb, ending, object string }

// scopesOf returns the groups of a request. A store may fail as a whole, only to write, only for large data, or for one object.
func scopesOf(verb, object string) []scope {
	return []scope{{}, {verb: verb, ending: path.Ext(object)}, {verb: verb, object: object}}
}

// succeed records that the store has accepted a request.
func (o *Outage) succeed(verb, object string) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range scopesOf(verb, object) {
		delete(o.failed, s)
	}
}

// covers reports whether a similar request was given up, and none has succeeded since.
func (o *Outage) covers(verb, object string) bool {
	if o == nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(scopesOf(verb, object), func(s scope) bool { return o.failed[s] != nil })
}

// giveUp records the last transient failure of a request, and reports whether the whole store counts as failing. A request that
// was retried does not prove that: only those for damaged objects may be left of many that began together.
func (o *Outage) giveUp(verb, object string, wasRetried bool) (isFailing bool) {
	if o == nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.failed == nil {
		o.failed = map[scope][]string{}
	}
	for _, s := range scopesOf(verb, object) {
		switch objects := o.failed[s]; {
		case objects == nil:
			o.failed[s] = []string{object}
		case !wasRetried && len(objects) <= failingObjects && !slices.Contains(objects, object):
			o.failed[s] = append(objects, object)
		}
		isFailing = isFailing || len(o.failed[s]) > failingObjects
	}
	return isFailing
}
