package kubetest

import (
	"embed"
	"testing"
)

// Shop is the namespace that [ControlPlane.Fill] fills.
const Shop = "shop"

// manifests are the objects of Fill.
//
//go:embed testdata
var manifests embed.FS

func manifest(t testing.TB, name string) string {
	t.Helper()
	text, err := manifests.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Fill creates objects of many kinds in the namespace [Shop], and what they need outside
// of it. It waits until the controllers have done their work.
func (c *ControlPlane) Fill(t testing.TB) {
	t.Helper()
	c.Kubectl(t, "apply -f -", manifest(t, "definitions.yaml"))
	c.Kubectl(t, "wait --for=condition=Established --timeout=90s crd --all", "")
	c.Kubectl(t, "wait --for=create --timeout=90s -n shop serviceaccount/default configmap/kube-root-ca.crt", "")
	c.Kubectl(t, "apply -f -", manifest(t, "shop.yaml"))
	c.Kubectl(t, `patch pod done -n shop --subresource=status -p '{"status":{"phase":"Succeeded"}}'`, "")
	// Operators own their Secrets, as this custom resource does.
	uid := c.Kubectl(t, "get widget first -n shop -o 'jsonpath={.metadata.uid}'", "")
	c.Kubectl(t, "create -f -", `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"owned","namespace":"shop","ownerReferences":[
		{"apiVersion":"example.com/v1","kind":"Widget","name":"first","uid":"`+uid+`","controller":true}]},"stringData":{"a":"b"}}`)
	c.AwaitControllers(t)
	c.Kubectl(t, "wait --for=condition=Failed --timeout=90s -n shop job/expired", "")
}

// AddWebhooks creates admission rules that refuse new custom resources, and an APIService
// without a server.
func (c *ControlPlane) AddWebhooks(t testing.TB) {
	t.Helper()
	c.Kubectl(t, "apply -f -", manifest(t, "webhooks.yaml"))
}

// AwaitControllers waits until the controllers have created everything that the objects of
// Fill need.
func (c *ControlPlane) AwaitControllers(t testing.TB) {
	t.Helper()
	for _, condition := range []string{
		"jsonpath='{.status.phase}'=Bound pvc/data pvc/data-db-0 pvc/data-db-1",
		"jsonpath='{.status.replicas}'=2 deployment/web statefulset/db",
		"jsonpath='{.status.replicas}'=1 replicaset/alone",
		"jsonpath='{.status.active}'=1 job/import job/own-selector",
		"jsonpath='{.status.used.pods}' resourcequota/quota",
		"jsonpath='{.data.token}' secret/runner-token",
		"jsonpath='{.status.resourceClaimStatuses[0].resourceClaimName}' pod/single",
		"create pvc/db-0-scratch pvc/db-1-scratch",
	} {
		c.Kubectl(t, "wait --timeout=90s -n shop --for="+condition, "")
	}
}
