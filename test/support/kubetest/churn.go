package kubetest

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The proportions of Churn.
const (
	churnNodes    = 100
	podsPerSecret = 10
	secretBytes   = 12 << 10 // of random data, like a release of Helm, which is compressed
	churnWriters  = 8
)

// Churn writes what a busy cluster writes, until etcd's database has a size. Pods are created, change their status and
// are mostly deleted again, and nodes renew their status and their Leases. It then compacts until half of the pages are free.
//
// Start the control plane with --etcd-compaction-interval=0, so that the API server does not compact in between.
func (c *ControlPlane) Churn(t testing.TB, bytes int64) {
	t.Helper()
	c.Kubectl(t, "wait --for=create --timeout=90s serviceaccount/default", "")
	w := &churner{server: "https://" + c.address, templates: strings.Split(manifest(t, "churn.yaml"), "\n---\n")}
	w.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}}
	defer w.client.CloseIdleConnections()
	endpoint := c.Etcd.Endpoints()[0]
	etcd := etcdtest.Client(t, endpoint)
	status := func() *clientv3.StatusResponse {
		s, err := etcd.Status(t.Context(), endpoint)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for status().DbSize < bytes {
		if err := w.writeRound(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	const steps = 50
	last := status().Header.GetRevision()
	for step := int64(1); step <= steps && status().DbSizeInUse > status().DbSize/2; step++ {
		if _, err := etcd.Compact(t.Context(), last*step/steps, clientv3.WithCompactPhysical()); err != nil {
			t.Fatal(err)
		}
	}
}

// The documents of churn.yaml, in their order.
const (
	nodeObject = iota
	nodeStatus
	leaseObject
	podObject
	podStatus
	eventObject
	secretObject
)

type churner struct {
	server    string
	client    *http.Client
	templates []string
	pods      atomic.Int64
}

// writeRound runs one pod on each node.
func (w *churner) writeRound(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(churnWriters)
	for node := range churnNodes {
		g.Go(func() error { return w.runPod(ctx, "node-"+strconv.Itoa(node), w.pods.Add(1)) })
	}
	return g.Wait()
}

func (w *churner) runPod(ctx context.Context, node string, number int64) (err error) {
	app := "app-" + strconv.FormatInt(number%200, 10)
	pod := app + "-" + strings.ToLower(rand.Text()[:15])
	digest, random := sha256.Sum256([]byte(app)), make([]byte, secretBytes)
	_, _ = rand.Read(random) // never fails
	apply := func(path string, template int, phase string) {
		container := sha256.Sum256([]byte(pod + phase))
		body := strings.NewReplacer("$NODE", node, "$POD", pod, "$APP", app, "$PHASE", phase, "$DIGEST", hex.EncodeToString(digest[:]),
			"$CONTAINER", hex.EncodeToString(container[:]), "$IP", fmt.Sprintf("10.244.%d.%d", number/250%250, number%250+1),
			"$NOW", time.Now().UTC().Format("2006-01-02T15:04:05.000000Z"), "$RANDOM", base64.StdEncoding.EncodeToString(random)).Replace(w.templates[template])
		if err == nil {
			err = w.send(ctx, http.MethodPatch, path+"?force=true&fieldManager=writer-"+strconv.Itoa(template), body)
		}
	}
	const namespace = "/api/v1/namespaces/default/"
	apply("/api/v1/nodes/"+node, nodeObject, "")
	apply("/api/v1/nodes/"+node+"/status", nodeStatus, "")
	apply(namespace+"pods/"+pod, podObject, "")
	for _, phase := range []string{"Pending", "Running"} {
		apply("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/"+node, leaseObject, "")
		apply(namespace+"pods/"+pod+"/status", podStatus, phase)
	}
	apply(namespace+"events/"+pod, eventObject, "")
	if number%podsPerSecret == 0 {
		apply(namespace+"secrets/"+pod, secretObject, "")
	}
	if staysAlive := number%4 == 0; err != nil || staysAlive {
		return err
	}
	return w.send(ctx, http.MethodDelete, namespace+"pods/"+pod+"?gracePeriodSeconds=0", "")
}

func (w *churner) send(ctx context.Context, method, path, body string) error {
	req, err := http.NewRequestWithContext(ctx, method, w.server+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/apply-patch+yaml")
	resp, err := w.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s", method, path, answer)
	}
	return err
}
