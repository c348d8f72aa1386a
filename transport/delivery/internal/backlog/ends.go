package backlog

// IndexFromEnds returns the index of an element that matches, or -1. It searches from both ends at once. A queue group's
// repeats stay at the front of the events in flight, so its newer events are nearer to the back.
func IndexFromEnds[T any](list []T, matches func(*T) bool) int {
	for i, j := 0, len(list)-1; i <= j; i, j = i+1, j-1 {
		if matches(&list[i]) {
			return i
		}
		if matches(&list[j]) {
			return j
		}
	}
	return -1
}
