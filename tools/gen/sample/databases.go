package main

import (
	"encoding/json"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiextensions "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
)

const (
	group    = "example.com"
	operator = "database-operator"
)

// addDatabases stores a custom resource with its definition, and the API server's own
// service. The operator of the databases writes their status far too often.
func (c *cluster) addDatabases() {
	age := 50 * day
	names := apiextensions.CustomResourceDefinitionNames{Plural: "databases", Singular: "database", Kind: "Database", ListKind: "DatabaseList", ShortNames: []string{"db"}}
	keep := true
	schema := &apiextensions.CustomResourceValidation{OpenAPIV3Schema: &apiextensions.JSONSchemaProps{Type: "object", XPreserveUnknownFields: &keep}}
	definition := &apiextensions.CustomResourceDefinition{ObjectMeta: c.meta("", "databases."+group, age)}
	definition.Spec = apiextensions.CustomResourceDefinitionSpec{
		Group: group, Version: "v1", Names: names, Scope: apiextensions.NamespaceScoped, Validation: schema,
		Versions:     []apiextensions.CustomResourceDefinitionVersion{{Name: "v1", Served: true, Storage: true}},
		Subresources: &apiextensions.CustomResourceSubresources{Status: &apiextensions.CustomResourceSubresourceStatus{}},
		Conversion:   &apiextensions.CustomResourceConversion{Strategy: apiextensions.NoneConverter},
	}
	definition.Status = apiextensions.CustomResourceDefinitionStatus{
		AcceptedNames: names, StoredVersions: []string{"v1"},
		Conditions: []apiextensions.CustomResourceDefinitionCondition{{
			Type: apiextensions.Established, Status: apiextensions.ConditionTrue, Reason: "InitialNamesAccepted", LastTransitionTime: ago(age),
		}},
	}
	wrote(definition, "kubectl", "", ago(age))
	c.store("apiextensions.k8s.io/customresourcedefinitions", definition)
	c.database("shop", "cart", 2, time.Second)
	c.database("shop", "search", 2, time.Second)
	c.database("payments", "ledger", 3, 500*time.Millisecond)
	c.addServer()
}

// database stores a custom resource as the API server does: as JSON.
func (c *cluster) database(namespace, name string, replicas int64, every time.Duration) {
	created := ago(50 * day)
	o := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": group + "/v1", "kind": "Database",
		"spec": map[string]any{"engine": "postgresql", "version": "18.1", "replicas": replicas, "storage": "20Gi"},
		"status": map[string]any{
			"phase": "Ready", "primary": name + "-0", "lastProbe": now.Format(time.RFC3339),
		},
	}}
	o.SetName(name)
	o.SetNamespace(namespace)
	o.SetUID(c.uid())
	o.SetCreationTimestamp(created)
	o.SetGeneration(1)
	entry := func(manager, subresource string, operation metav1.ManagedFieldsOperationType, at metav1.Time) metav1.ManagedFieldsEntry {
		fields := &metav1.FieldsV1{}
		fields.SetRawBytes(managedFields(o, subresource))
		return metav1.ManagedFieldsEntry{
			Manager: manager, Operation: operation, APIVersion: group + "/v1", Time: &at, FieldsType: "FieldsV1", FieldsV1: fields, Subresource: subresource,
		}
	}
	o.SetManagedFields([]metav1.ManagedFieldsEntry{
		entry("kubectl", "", metav1.ManagedFieldsOperationApply, created),
		entry(operator, "status", metav1.ManagedFieldsOperationUpdate, metav1.NewTime(now)),
	})
	value, err := json.Marshal(o)
	utilruntime.Must(err)
	c.write("/registry/"+group+"/databases/"+namespace+"/"+name, append(value, '\n'), every)
}

// addServer stores the service through which pods reach the API server.
func (c *cluster) addServer() {
	service := &corev1.Service{ObjectMeta: c.meta("default", "kubernetes", clusterAge)}
	service.Labels = map[string]string{"component": "apiserver", "provider": "kubernetes"}
	service.Spec = corev1.ServiceSpec{
		Type: corev1.ServiceTypeClusterIP, ClusterIP: "10.96.0.1", ClusterIPs: []string{"10.96.0.1"}, SessionAffinity: corev1.ServiceAffinityNone,
		Ports: []corev1.ServicePort{{Name: "https", Protocol: corev1.ProtocolTCP, Port: 443, TargetPort: intstr.FromInt32(6443)}},
	}
	wrote(service, "kube-apiserver", "", ago(clusterAge))
	c.store("services/specs", service)
}
