package examine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// quotaUse is what fills a database that is close to its quota. In the zero value, nothing was measured.
type quotaUse struct {
	status       cluster.Status // of the fullest member
	liveBytes    int64          // of the keys that were read, or an estimate if that is most of the database
	secrets      int64          // the number of Secrets, which are never read
	isKubernetes bool
	estimated    string // the last folder whose rest was counted
	rest         int64  // the keys in it that were not read yet
}

func (u quotaUse) isMostlyFree() bool { return u.status.InUseBytes > 0 && u.status.Fragmented() >= 0.5 }
func (u quotaUse) isMostlyLive() bool { return 2*u.liveBytes > u.status.InUseBytes }

// isMostlyHistory holds even if each Secret has the largest size that Kubernetes allows.
func (u quotaUse) isMostlyHistory() bool {
	const largestSecret = 1 << 20
	return 2*(u.liveBytes+u.secrets*largestSecret) < u.status.InUseBytes
}

func isAboutQuota(p problem.Problem) bool {
	return p.Code == problem.QuotaNearlyFull || p.Code == problem.AlarmNoSpace
}

// measureQuota reads live keys only while the quota is nearly used up.
func (e *evidence) measureQuota(ctx context.Context, access ask.Access, timeout time.Duration) (use quotaUse) {
	speaker, hasQuorum := e.members.Speaker(0)
	if !hasQuorum || !slices.ContainsFunc(e.members.Problems, isAboutQuota) {
		return use
	}
	for _, m := range e.members.Listed() {
		if m.Status != nil && m.Status.QuotaUsed() > use.status.QuotaUsed() {
			use.status = *m.Status
		}
	}
	if use.status.QuotaUsed() < 0.5 { // the alarm has outlasted its cause
		return quotaUse{}
	}
	if use.isMostlyFree() {
		return use
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client, err := ask.DialMember(ctx, access, speaker, e.members.Cluster.ID)
	if err == nil {
		defer client.Close()
		err = use.readLiveKeys(ctx, client)
	}
	if err == nil && !use.isMostlyLive() && !use.isMostlyHistory() {
		err = errors.New("it is old revisions or Secrets, which health does not read")
	}
	if err != nil {
		e.gap("", problem.GroupSpace, "what fills the quota is unknown: "+etcd.Cause(err).Error())
		return quotaUse{}
	}
	return use
}

const (
	// keysPerPage is small, because etcd loads the values of a page even if it returns only the keys.
	keysPerPage = 100
	// mostBytes limits the load on a cluster that is in trouble already.
	mostBytes = 256 << 20
	// keyOverhead is about what etcd stores in addition to a key and its value.
	keyOverhead = 100
)

// readLiveKeys adds up the live keys, and stops as soon as they are known to be most of the database.
func (u *quotaUse) readLiveKeys(ctx context.Context, client ask.Client) error {
	get := func(from string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
		return client.Get(ctx, from, append(opts, clientv3.WithSerializable())...)
	}
	pager := etcd.Pager{Limit: keysPerPage}
	for !u.isMostlyLive() {
		if u.liveBytes > mostBytes {
			return fmt.Errorf("there are more than %s of live keys", output.Bytes(mostBytes))
		}
		names, err := pager.Next(func(from, end string, limit int64) (*clientv3.GetResponse, error) {
			return get(from, clientv3.WithRange(end), clientv3.WithLimit(limit), clientv3.WithKeysOnly())
		})
		if err != nil || len(names.Kvs) == 0 {
			return err
		}
		first := string(names.Kvs[0].Key)
		u.isKubernetes = u.isKubernetes || kube.IsBelowUsualPrefix(first) || kube.IsBelowUsualPrefix(string(names.Kvs[len(names.Kvs)-1].Key))
		if before, _, isSecret := strings.Cut(first, secretsFolder); isSecret {
			counted, err := get(before+secretsFolder, clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err != nil {
				return err
			}
			u.secrets += counted.Count
			pager.Seek(clientv3.GetPrefixRangeEnd(before + secretsFolder))
			continue
		}
		end := ""
		for _, kv := range names.Kvs {
			if strings.Contains(string(kv.Key), secretsFolder) {
				pager.Seek(end)
				break
			}
			end = string(kv.Key) + "\x00"
		}
		page, err := get(first, clientv3.WithRange(end), clientv3.WithRev(names.Header.GetRevision()))
		if err != nil {
			return err
		}
		if err := u.addPage(page, get); err != nil {
			return err
		}
	}
	return nil
}

// secretsFolder is in the key of each Secret, whatever the prefix of the API server is.
const secretsFolder = "/secrets/"

// addPage also recognizes a flood without reading all of it: the rest of a folder counts as if it were like its last
// full page, if that is enough to fill the database.
func (u *quotaUse) addPage(page *clientv3.GetResponse, get func(string, ...clientv3.OpOption) (*clientv3.GetResponse, error)) error {
	var size int64
	for _, kv := range page.Kvs {
		size += int64(len(kv.Key)+len(kv.Value)) + keyOverhead
	}
	u.liveBytes += size
	u.rest -= int64(len(page.Kvs))
	if len(page.Kvs) < keysPerPage {
		return nil
	}
	last := page.Kvs[keysPerPage-1].Key
	folder, _ := kube.Directory(last)
	if len(folder) == 0 || !bytes.HasPrefix(page.Kvs[0].Key, folder) {
		return nil
	}
	if u.estimated != string(folder) { // to count its rest for each page would take quadratic time
		rest, err := get(string(last)+"\x00", clientv3.WithRange(clientv3.GetPrefixRangeEnd(string(folder))), clientv3.WithCountOnly())
		if err != nil {
			return err
		}
		u.estimated, u.rest = string(folder), rest.Count
	}
	// An estimate that the database cannot even hold shows that the other keys are smaller.
	if estimate := u.liveBytes + max(u.rest, 0)*size/keysPerPage; 2*estimate > u.status.InUseBytes && estimate <= u.status.InUseBytes {
		u.liveBytes = estimate
	}
	return nil
}

// liveKeysFillQuota has the severity of the quota, because its steps must come before those that free the history.
func liveKeysFillQuota(e *evidence) []problem.Problem {
	if !e.quota.isMostlyLive() || !slices.ContainsFunc(e.members.Problems, isAboutQuota) {
		return nil
	}
	worst := e.members.Problems[slices.IndexFunc(e.members.Problems, isAboutQuota)]
	evidence := fmt.Sprintf("live keys fill the quota: they use more than half of the %s in use", output.Bytes(e.quota.status.InUseBytes))
	return []problem.Problem{problem.New(worst.Severity, problem.LiveKeysFill, evidence, "").WithSteps(distro.ToDeleteLiveKeys(e.quota.isKubernetes)...)}
}

// wasteFillsQuota names the history or the free pages, unless the metrics of the members have already done so.
func wasteFillsQuota(e *evidence) []problem.Problem {
	at := slices.IndexFunc(e.members.Problems, isAboutQuota)
	isNamed := func(code problem.Code) bool {
		return slices.ContainsFunc(e.members.Problems, func(p problem.Problem) bool { return p.Code == code })
	}
	status := e.quota.status
	switch {
	case at < 0:
	case e.quota.isMostlyFree() && !isNamed(problem.FreePages):
		evidence := fmt.Sprintf("free pages fill the quota: only %s of the file are in use", output.Bytes(status.InUseBytes))
		return []problem.Problem{problem.New(problem.Warning, problem.FreePages, evidence, "").WithAdvice(e.members.Problems[at].Advice)}
	case !e.quota.isMostlyFree() && e.quota.isMostlyHistory() && !isNamed(problem.HistoryFills):
		next := e.members.BeforeRestart(e.known.Node.ToCompact())
		if e.known.Node.CompactsItself() {
			next = "etcd compacts by itself, so something has written a lot; while etcd takes writes, watch the rate:" + hint.Command("etcdkit", "top")
		}
		if e.quota.isKubernetes {
			next = "Kubernetes compacts every five minutes, so something writes a lot; while etcd takes writes, find it:" + hint.Command("etcdkit", "kube", "writers")
		}
		evidence := fmt.Sprintf("the history fills the quota: live keys use only %s of the %s in use", output.Bytes(e.quota.liveBytes), output.Bytes(status.InUseBytes))
		if e.quota.secrets > 0 {
			evidence += ", apart from " + output.Count(int(e.quota.secrets), "Secret")
		}
		return []problem.Problem{problem.New(problem.Warning, problem.HistoryFills, evidence, next)}
	}
	return nil
}
