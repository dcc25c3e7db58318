package sample

import (
	"context"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Deleted is the namespace that [Cluster.Delete] writes and deletes.
const Deleted = "campaign"

// Delete writes a small namespace with its objects and deletes it, as after a mistake. It returns the last revision that
// has all of it.
func (c *Cluster) Delete(ctx context.Context, kv clientv3.KV) (whole int64, err error) {
	const meta = `"metadata":{"name":"NAME","namespace":"campaign","uid":"UID","creationTimestamp":"CREATED"}`
	namespace := Object{Key: Prefix + "/namespaces/campaign", Value: []byte(`{"kind":"Namespace","apiVersion":"v1",` +
		`"metadata":{"name":"campaign","uid":"5b0c7a52-6a0e-4c0e-8d53-2f3b1c9e7a01","creationTimestamp":"CREATED"}}`)}
	objects := []Object{
		namespace,
		{Key: Prefix + "/configmaps/campaign/banner", Value: []byte(`{"kind":"ConfigMap","apiVersion":"v1",` + meta + `,"data":{"text":"Two for one, this week only"}}`)},
		{Key: Prefix + "/services/specs/campaign/landing", Value: []byte(`{"kind":"Service","apiVersion":"v1",` + meta +
			`,"spec":{"type":"ClusterIP","selector":{"app":"landing"},"ports":[{"protocol":"TCP","port":80,"targetPort":8080}]}}`)},
		{Key: Prefix + "/deployments/campaign/landing", Value: []byte(`{"kind":"Deployment","apiVersion":"apps/v1",` + meta +
			`,"spec":{"replicas":2,"selector":{"matchLabels":{"app":"landing"}},"template":{"metadata":{"labels":{"app":"landing"}},` +
			`"spec":{"containers":[{"name":"web","image":"registry.example.com/landing:1.4"}]}}}}`)},
	}
	created := c.started.UTC().Format("2006-01-02T15:04:05Z")
	for i, o := range objects {
		name := o.Key[strings.LastIndex(o.Key, "/")+1:]
		uid := fmt.Sprintf("5b0c7a52-6a0e-4c0e-8d53-2f3b1c9e7b%02d", i)
		value := strings.NewReplacer("CREATED", created, "NAME", name, "UID", uid).Replace(string(o.Value))
		r, err := kv.Put(ctx, o.Key, value)
		if err != nil {
			return 0, fmt.Errorf("write the namespace %s: %w", Deleted, err)
		}
		whole = r.Header.GetRevision()
	}
	terminating := strings.Replace(string(namespace.Value), `"CREATED"`, `"`+created+`","deletionTimestamp":"`+created+`"`, 1)
	if _, err := kv.Put(ctx, namespace.Key, terminating); err != nil {
		return 0, fmt.Errorf("delete the namespace %s: %w", Deleted, err)
	}
	for i := range objects { // the namespace last, as Kubernetes does
		if _, err := kv.Delete(ctx, objects[len(objects)-1-i].Key); err != nil {
			return 0, fmt.Errorf("delete the namespace %s: %w", Deleted, err)
		}
	}
	return whole, nil
}
