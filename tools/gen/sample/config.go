package main

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// configure stores the service account, the settings, the Secrets and the service of an
// app.
func (c *cluster) configure(a app, labels map[string]string) {
	account := &corev1.ServiceAccount{ObjectMeta: c.meta(a.namespace, a.name, a.age)}
	account.Labels = labels
	wrote(account, a.manager, "", ago(a.age))
	c.store("serviceaccounts", account)
	if a.config != nil {
		config := &corev1.ConfigMap{ObjectMeta: c.meta(a.namespace, a.name, a.age), Data: a.config}
		config.Labels = labels
		wrote(config, a.manager, "", ago(a.age))
		c.store("configmaps", config)
	}
	for _, name := range a.secrets {
		secret := &corev1.Secret{ObjectMeta: c.meta(a.namespace, name, a.age), Type: corev1.SecretTypeOpaque}
		secret.Labels = labels
		secret.Data = map[string][]byte{"username": []byte(a.name), "password": []byte(c.suffix(24))}
		wrote(secret, a.manager, "", ago(a.age))
		c.store("secrets", secret)
	}
	c.serve(a, labels)
}

func (c *cluster) serve(a app, labels map[string]string) {
	service := &corev1.Service{ObjectMeta: c.meta(a.namespace, a.name, a.age)}
	service.Labels = labels
	single, internal := corev1.IPFamilyPolicySingleStack, corev1.ServiceInternalTrafficPolicyCluster
	ip := fmt.Sprintf("10.96.%d.%d", c.random.IntN(200), 2+c.random.IntN(200))
	service.Spec = corev1.ServiceSpec{
		Type: corev1.ServiceTypeClusterIP, ClusterIP: ip, ClusterIPs: []string{ip}, Selector: labels, SessionAffinity: corev1.ServiceAffinityNone,
		IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}, IPFamilyPolicy: &single, InternalTrafficPolicy: &internal,
		Ports: []corev1.ServicePort{{Name: "http", Protocol: corev1.ProtocolTCP, Port: a.port, TargetPort: intstr.FromInt32(a.port)}},
	}
	wrote(service, a.manager, "", ago(a.age))
	c.store("services/specs", service)

	slice := &discoveryv1.EndpointSlice{ObjectMeta: c.meta(a.namespace, a.name+"-"+c.suffix(5), a.age), AddressType: discoveryv1.AddressTypeIPv4}
	slice.Labels = map[string]string{"kubernetes.io/service-name": a.name, "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io"}
	slice.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(service, corev1.SchemeGroupVersion.WithKind("Service"))}
	name, protocol, ready := "http", corev1.ProtocolTCP, !a.broken
	slice.Ports = []discoveryv1.EndpointPort{{Name: &name, Port: &a.port, Protocol: &protocol}}
	for i := range a.replicas {
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{fmt.Sprintf("10.244.%d.%d", 1+(c.pods+int(i)+1)%2, 3+c.pods+int(i))}, Conditions: discoveryv1.EndpointConditions{Ready: &ready},
		})
	}
	wrote(slice, "kube-controller-manager", "", ago(a.age))
	c.store("endpointslices", slice)
}
