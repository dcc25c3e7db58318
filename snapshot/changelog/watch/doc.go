// Package watch watches a cluster and cuts its changes into the segments of package changelog. It first proves that
// the cluster continues the history of the log.
package watch
