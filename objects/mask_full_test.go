//go:build full

package objects

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/kubetest"
)

// openshift defines the resources of OpenShift whose objects are masked.
const openshift = `
{"apiVersion":"v1","kind":"List","items":[
{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"routes.route.openshift.io"},"spec":{
	"group":"route.openshift.io","scope":"Namespaced","names":{"plural":"routes","kind":"Route"},"versions":[{"name":"v1","served":true,"storage":true,
	"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}},
{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"oauthclients.oauth.openshift.io"},"spec":{
	"group":"oauth.openshift.io","scope":"Cluster","names":{"plural":"oauthclients","kind":"OAuthClient"},"versions":[{"name":"v1","served":true,"storage":true,
	"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}}]}`

// A real API server refuses each masked object, also one without any secret value, and
// whether or not kubectl checks it first.
func TestAnAPIServerRefusesMaskedObjects(t *testing.T) {
	t.Parallel()
	c := kubetest.Start(t)
	c.Kubectl(t, "apply -f -", openshift)
	c.Kubectl(t, "wait --for=condition=Established --timeout=90s crd --all", "")
	const secrets, routes = "/api/v1/namespaces/default/secrets/", "/apis/route.openshift.io/v1/namespaces/default/routes/"
	for path, object := range map[string]string{
		secrets + "plain": `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"plain","annotations":{"a":"b"}},"data":{"a":"YQ=="}}`,
		secrets + "empty": `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"empty","annotations":{"a":"b"}}}`,
		routes + "web":    `{"apiVersion":"route.openshift.io/v1","kind":"Route","metadata":{"name":"web"},"spec":{"tls":{"key":"a"}}}`,
		"/apis/oauth.openshift.io/v1/oauthclients/console": `{"apiVersion":"oauth.openshift.io/v1","kind":"OAuthClient","metadata":{"name":"console"},"secret":"a"}`,
	} {
		c.Kubectl(t, "apply -f -", object)
		before := c.Kubectl(t, "get --raw "+path, "")
		o, _ := decodeText(t, strings.TrimSpace(before))
		o.Mask()
		masked, err := o.MarshalJSON()
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range []string{
			"apply -f -", "apply --server-side --force-conflicts -f -", "replace -f -", "replace --force -f -", "replace --raw " + path + " -f -",
		} {
			if _, err := c.Shell(t.Context(), "kubectl "+command, string(masked)); err == nil {
				t.Errorf("kubectl %s accepted %s", command, masked)
			}
		}
		if after := c.Kubectl(t, "get --raw "+path, ""); after != before {
			t.Errorf("%s has changed from %s to %s", path, before, after)
		}
	}
}
