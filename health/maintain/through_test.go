package maintain

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// endpointOperator answers for one member, or never.
type endpointOperator struct {
	Operator
	member cluster.Member
	silent bool
}

func (o *endpointOperator) Status(ctx context.Context, _ string) (*clientv3.StatusResponse, error) {
	if o.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &clientv3.StatusResponse{Header: &pb.ResponseHeader{MemberId: o.member.ID}}, nil
}

func (o *endpointOperator) Close() error { return nil }

// If a voter stops after the facts were gathered, the request goes to the next voter with a new
// timeout.
func TestARequestSkipsAStoppedVoter(t *testing.T) {
	errNo := errors.New("no")
	for name, tc := range map[string]struct {
		silentStatus, silentRequest bool
		answer                      error // of the voters that answer
		asked                       string
	}{
		"all answer":                     {asked: "a"},
		"one stopped before the request": {silentStatus: true, asked: "b"},
		"one stopped during the request": {silentRequest: true, asked: "ab"},
		"no other voter after a refusal": {answer: errNo, asked: "a"},
		"a refusal by the second voter":  {silentRequest: true, answer: errNo, asked: "ab"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				facts := fragmented()
				r := newMaintenance(Tools{Operate: func(_ context.Context, endpoint string) (Operator, error) {
					for i, m := range facts.Members {
						if m.Endpoint == endpoint {
							return &endpointOperator{member: m, silent: i == 0 && tc.silentStatus}, nil
						}
					}
					return nil, errors.New("unknown endpoint")
				}}, nil, DefragOptions{})
				asked := ""
				err := r.through(t.Context(), facts, func(ctx context.Context, client Operator) error {
					m := client.(*identifiedOperator).Operator.(*endpointOperator).member
					asked += m.Name
					if left, ok := ctx.Deadline(); !ok || time.Until(left) < 2*cluster.DefaultTimeout {
						t.Errorf("%s has %s left, want a new timeout", m.Name, time.Until(left))
					}
					if m.ID == facts.Members[0].ID && tc.silentRequest {
						<-ctx.Done()
						return ctx.Err()
					}
					return tc.answer
				})
				if !errors.Is(err, tc.answer) || asked != tc.asked {
					t.Errorf("asked %s: %v; want %s, %v", asked, err, tc.asked, tc.answer)
				}
				if client, err := r.openVoter(t.Context(), facts); err != nil {
					t.Errorf("got %v, want a voter", err)
				} else if err := client.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// An error at one member contains its endpoint and the cause, because the caller only knows the
// given endpoints.
func TestAFailureToOperateIsExplainedAtItsEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tools := Tools{
			Explain: func(_ context.Context, endpoint string, _ error) error { return errors.New(endpoint + ": expired") },
			Operate: func(context.Context, string) (Operator, error) {
				return &endpointOperator{silent: true}, nil
			},
		}
		_, err := operate(t.Context(), tools, cluster.Member{ID: 3, Endpoint: "https://m3"}, 1)
		if err == nil || err.Error() != "https://m3: expired" {
			t.Errorf("got %v, want the cause at m3", err)
		}
	})
}
