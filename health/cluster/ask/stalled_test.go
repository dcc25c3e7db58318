package ask

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

func TestOnlyAStalledHandshakeNamesTheMTU(t *testing.T) {
	t.Parallel()
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	access := Access{Explain: func(ctx context.Context, endpoint string, err error) error {
		return etcd.Diagnose(ctx, etcd.Config{}.At(endpoint), err)
	}}
	for scheme, namesMTU := range map[string]bool{"https://": true, "http://": false} {
		p := probe{Listed: true, Endpoint: scheme + silent.Addr().String()}
		p.explain(t.Context(), access, context.DeadlineExceeded)
		if !strings.HasSuffix(p.Next(), etcd.HungNext) || strings.Contains(p.Next(), "MTU") != namesMTU {
			t.Errorf("%s: the next step is %q", scheme, p.Next())
		}
	}
}
