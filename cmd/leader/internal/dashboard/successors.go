package dashboard

import (
	"context"
	"encoding/json"
	"net/http"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/successors"
	"example.com/leaderelection/internal/sqlpool"
)

// serveSuccessors responds with the IDs of the candidates that a step-down would accept, as a JSON
// array. The status also lists candidates that were killed recently. The request changes nothing, so
// it needs no token, which the user may not have entered yet.
func (d *Dashboard) serveSuccessors(w http.ResponseWriter, r *http.Request) {
	if d.access.Token == "" {
		http.Error(w, readOnlyMessage, http.StatusForbidden)
		return
	}
	ctx, cancel := context.WithTimeout(sqlpool.Urgent(r.Context()), storeTimeout)
	defer cancel()
	name, store := r.URL.Query().Get("election"), d.hub.source.Store
	found, err := store.Inspect(ctx, name, 0)
	if err != nil {
		http.Error(w, report.StoreProblem(err), http.StatusConflict)
		return
	}
	var ids []string
	for _, candidate := range pageStatusOf(report.StatusOf(name, found), d.hub.source).Candidates {
		ids = append(ids, candidate.ID)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(append([]string{}, successors.Among(ctx, store, name, ids)...))
}
