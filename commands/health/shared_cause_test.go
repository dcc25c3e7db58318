package health_test

import (
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestOneCertificateProblemIsReportedOnce(t *testing.T) {
	t.Parallel()
	var endpoints []string
	for range 3 {
		server := httptest.NewUnstartedServer(nil)
		server.EnableHTTP2, server.Config.ErrorLog = true, log.New(io.Discard, "", 0)
		server.StartTLS()
		t.Cleanup(server.Close)
		endpoints = append(endpoints, server.URL)
	}
	for name, line := range map[string]string{"status": "endpoint status", "get": "get a", "save": "snapshot save " + t.TempDir() + "/a.db"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, _, errs := clitest.Kit(t, append(strings.Fields(line), "--endpoints", strings.Join(endpoints, ","))...)
			if strings.Count(errs, "is not trusted") != 1 || !strings.Contains(errs, strings.Join(endpoints, ", ")) || !strings.Contains(errs, "--cacert") {
				t.Errorf("want the cause once, with all endpoints and a hint:\n%s", errs)
			}
		})
	}
}
