// Package superset tests one property: where upstream's etcdctl or etcdutl succeeds, etcdkit succeeds, with the same
// effect. test/parity compares the output on a calm cluster; this package has the adverse conditions.
//
// A cell is one command in one condition, under upstream's names ("link") or under the name etcdkit ("own"). Only the
// cells in the list accepted may differ from upstream, and they must. To run one command of one condition:
//
//	go test ./test/superset -run TestConditions/long-name/save
//
// ETCDKIT_PARITY_CANDIDATE names another binary to test. The tests run only on Linux.
package superset
