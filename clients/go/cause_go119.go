//go:build !go1.20

package ticketrail

import "context"

// withCancelCause drops the cause, since the contexts of Go 1.19 have none.
func withCancelCause(parent context.Context) (context.Context, func(cause error)) {
	ctx, cancel := context.WithCancel(parent)
	return ctx, func(error) { cancel() }
}
