package ctl

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
)

// For most lease responses, upstream's protobuf output is only the header.

func (t *tree) grantResult(r *clientv3.LeaseGrantResponse) result {
	v := t.kvView()
	return result{
		json: r, proto: r.ResponseHeader,
		simple: lines(fmt.Sprintf("lease %016x granted with TTL(%s)", r.ID, t.ttlOf(r.TTL, "s"))),
		fields: func(w io.Writer) {
			v.header(w, r.ResponseHeader)
			v.leaseFields(w, r.ID, r.TTL)
		},
	}
}

// ttlOf formats a time to live: on a terminal like every other duration, and otherwise as etcdctl does, with this unit.
func (t *tree) ttlOf(seconds int64, unit string) string {
	if t.OutTTY && !t.upstream() {
		return output.Seconds(float64(seconds))
	}
	return strconv.FormatInt(seconds, 10) + unit
}

func (v kvView) leaseFields(w io.Writer, id clientv3.LeaseID, ttl int64) {
	fmt.Fprintln(w, `"ID" :`, v.lease(int64(id)))
	fmt.Fprintln(w, `"TTL" :`, ttl)
}

func (t *tree) revokeResult(id clientv3.LeaseID, r *clientv3.LeaseRevokeResponse) result {
	v := t.kvView()
	form := result{
		json:    r,
		simple:  lines(fmt.Sprintf("lease %016x revoked", id)),
		routine: true,
		fields:  func(w io.Writer) { v.header(w, (*pb.LeaseRevokeResponse)(r).GetHeader()) },
	}
	if !t.upstream() {
		form.proto = (*pb.LeaseRevokeResponse)(r)
	}
	return form
}

func (t *tree) keepAliveResult(r *clientv3.LeaseKeepAliveResponse) result {
	v := t.kvView()
	return result{
		json: r, proto: r.ResponseHeader,
		simple: lines(fmt.Sprintf("lease %016x keepalived with TTL(%s)", r.ID, t.ttlOf(r.TTL, ""))),
		fields: func(w io.Writer) {
			v.header(w, r.ResponseHeader)
			v.leaseFields(w, r.ID, r.TTL)
		},
	}
}

func (t *tree) timeToLiveResult(r *clientv3.LeaseTimeToLiveResponse, keys bool) result {
	v := t.kvView()
	return result{
		json: r, proto: r.ResponseHeader,
		simple: func(w io.Writer) { t.timeToLiveSimple(w, r, keys) },
		exact:  true,
		fields: func(w io.Writer) {
			v.header(w, r.ResponseHeader)
			v.leaseFields(w, r.ID, r.TTL)
			fmt.Fprintln(w, `"GrantedTTL" :`, r.GrantedTTL)
			for _, k := range r.Keys {
				fmt.Fprintf(w, "\"Key\" : %q\n", k)
			}
		},
	}
}

func (t *tree) timeToLiveSimple(w io.Writer, r *clientv3.LeaseTimeToLiveResponse, keys bool) {
	if r.GrantedTTL == 0 && r.TTL == -1 {
		fmt.Fprintf(w, "lease %016x already expired\n", r.ID)
		return
	}
	fmt.Fprintf(w, "lease %016x granted with TTL(%s), remaining(%s)", r.ID, t.ttlOf(r.GrantedTTL, "s"), t.ttlOf(r.TTL, "s"))
	if keys && t.OutTTY && !t.upstream() {
		fmt.Fprint(w, "\n", output.Count(len(r.Keys), "attached key"))
		for _, key := range slices.SortedFunc(slices.Values(r.Keys), bytes.Compare) {
			fmt.Fprint(w, "\n  ", output.Printable(string(key)))
		}
	} else if keys {
		fmt.Fprintf(w, ", attached keys(%s)", r.Keys)
	}
	fmt.Fprintln(w)
}

func (t *tree) leasesResult(r *clientv3.LeaseLeasesResponse) result {
	v := t.kvView()
	return result{
		json: r, proto: r.ResponseHeader,
		simple: func(w io.Writer) {
			fmt.Fprintf(w, "found %d leases\n", len(r.Leases))
			for _, l := range r.Leases {
				fmt.Fprintf(w, "%016x\n", l.ID)
			}
		},
		fields: func(w io.Writer) {
			v.header(w, r.ResponseHeader)
			for _, l := range r.Leases {
				fmt.Fprintln(w, `"ID" :`, v.lease(int64(l.ID)))
			}
		},
	}
}

// leaseDetail is a lease in the native list.
type leaseDetail struct {
	ID         clientv3.LeaseID `json:"id"`
	GrantedTTL int64            `json:"grantedTTL"` // in seconds, like TTL
	TTL        int64            `json:"ttl"`        // remaining; -1 if the lease has expired
	Keys       int              `json:"keys"`       // -1 if unknown
}

// detailedLeases is leasesResult with the details of each lease.
func detailedLeases(r *clientv3.LeaseLeasesResponse, leases []leaseDetail) result {
	slices.SortStableFunc(leases, func(a, b leaseDetail) int { return cmp.Or(cmp.Compare(a.TTL, b.TTL), cmp.Compare(a.ID, b.ID)) })
	return result{
		json: struct {
			*pb.ResponseHeader
			Leases []leaseDetail `json:"leases"`
		}{r.ResponseHeader, leases},
		optional: []string{},
		empty:    ifEmpty(len(leases), "no leases found"),
		table: func() ([]string, [][]string) {
			rows := make([][]string, len(leases))
			for i, l := range leases {
				rows[i] = []string{output.ID(uint64(l.ID)), output.Seconds(float64(l.GrantedTTL)), output.Seconds(float64(max(0, l.TTL))), strconv.Itoa(l.Keys)}
			}
			return []string{"lease", "TTL", "remaining", "keys"}, rows
		},
	}
}
