//go:build go1.20

package ticketrail

import "context"

// withCancelCause lets context.Cause tell a handler why its context has ended.
func withCancelCause(parent context.Context) (context.Context, func(cause error)) {
	return context.WithCancelCause(parent)
}
