// Package kube is the kube commands, which show the objects that Kubernetes stores in etcd.
package kube
