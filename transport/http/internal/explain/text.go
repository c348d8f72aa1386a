package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/transport/http/api"
)

// ClockFormat is the format of arrival times in traces.
const ClockFormat = "15:04:05.000"

// OutcomeText describes the outcome at one receiver. If the outcome is uncertain, the text says so.
func OutcomeText(o *api.Outcome) string {
	text := ""
	switch o.Outcome {
	case "delivered":
		text = "delivered"
	case "dropped":
		text = "dropped, " + reasonsText(o.Dropped)
	case "delivered_or_dropped":
		text = fmt.Sprintf("outcome unknown; of its batch, %d delivered and %s",
			o.Delivered, droppedText(o.Dropped))
	case "gone":
		return "not delivered, it was removed"
	case "sent":
		text = "sent, not confirmed after 2s"
	default:
		text = "still queued after 2s"
	}
	if o.QueuedBefore > 0 {
		text += fmt.Sprintf("; %d queued ahead of it", o.QueuedBefore)
	}
	if o.MadeRoom > 0 {
		text += fmt.Sprintf("; %d older dropped to make space: queue_full", o.MadeRoom)
	}
	switch {
	case o.LastError != "" && (o.State == "retrying" || o.State == "removing"):
		text += fmt.Sprintf("; %s: %s", o.State, o.LastError)
	case o.LastError != "":
		text += "; " + o.LastError
	}
	return text
}

// reasonsText joins the possible reasons for a drop with "or".
func reasonsText(dropped map[string]uint64) string {
	return strings.Join(slices.Sorted(maps.Keys(dropped)), " or ")
}

// droppedText lists the number of drops for each reason.
func droppedText(dropped map[string]uint64) string {
	parts := make([]string, 0, len(dropped))
	for _, reason := range slices.Sorted(maps.Keys(dropped)) {
		parts = append(parts, fmt.Sprintf("%d dropped: %s", dropped[reason], reason))
	}
	return strings.Join(parts, ", ")
}
