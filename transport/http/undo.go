package http

import (
	"context"
	"net/http"

	"floe/fsm"
	"floe/transport/http/internal/apply"
)

// undoHeader, in a request, says that the client saves undo files. Its value is "ask", or the receipt that came in the
// same header with an undo file.
const undoHeader = "Floe-Undo"

func writeUndo(w http.ResponseWriter, u *apply.UndoNeeded) {
	w.Header().Set("Content-Type", textType)
	w.Header().Set(undoHeader, u.Receipt)
	w.WriteHeader(http.StatusPreconditionRequired)
	_, _ = w.Write(u.File) // fails only if the client is gone
}

// offerUndo returns an *apply.UndoNeeded if the client should save an undo file before op is proposed.
func (p *replica) offerUndo(ctx context.Context, r *http.Request, op fsm.Op) error {
	receipt := r.Header.Get(undoHeader)
	if receipt == "" {
		return nil
	}
	v, err := p.readAll(ctx)
	if err != nil {
		return err
	}
	return apply.OfferUndo(v, op, receipt, permissionsIn(ctx))
}
