package etcd

import (
	"errors"
	"slices"
	"strings"
)

// JoinByCause is errors.Join for the errors of endpoints, in the same order. Errors that differ
// only in the endpoint at their start share one line: "a, b: cause".
func JoinByCause(endpoints []string, errs []error) error {
	var causes, places []string
	for i, err := range errs {
		if err == nil {
			continue
		}
		cause, named := strings.CutPrefix(err.Error(), endpoints[i]+": ")
		switch known := slices.Index(causes, ": "+cause); {
		case !named:
			causes, places = append(causes, cause), append(places, "")
		case known < 0:
			causes, places = append(causes, ": "+cause), append(places, endpoints[i])
		default:
			places[known] += ", " + endpoints[i]
		}
	}
	if len(causes) == 0 {
		return nil
	}
	for i, place := range places {
		causes[i] = place + causes[i]
	}
	return &groupedError{strings.Join(causes, "\n"), errors.Join(errs...)}
}

type groupedError struct {
	text string
	all  error
}

func (e *groupedError) Error() string { return e.text }
func (e *groupedError) Unwrap() error { return e.all }

// endpointError is the reason why an endpoint does not work.
type endpointError struct {
	endpoint string
	cause    error
}

func (e *endpointError) Error() string { return e.endpoint + ": " + e.cause.Error() }
func (e *endpointError) Unwrap() error { return e.cause }

// connectError is the failure to create a client.
type connectError struct{ cause error }

func (e *connectError) Error() string { return "connect: " + e.cause.Error() }
func (e *connectError) Unwrap() error { return e.cause }

// Cause returns the error of one endpoint for a place that names this endpoint already.
func Cause(err error) error {
	if named, ok := errors.AsType[*endpointError](err); ok {
		return named.cause
	}
	if silent, ok := errors.AsType[*silentError](err); ok {
		return silent.cause
	}
	if failed, ok := errors.AsType[*connectError](err); ok {
		return failed.cause
	}
	return err
}
