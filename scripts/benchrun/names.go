package main

import "fmt"

// counted returns a number and a noun, such as "1 node" or "1,000 applications".
func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return groupDigits(int64(n)) + " " + noun
}

func clientsText(publishers, subscribers int) string {
	return counted(publishers, "publisher") + ", " + counted(subscribers, "subscriber")
}

func sizeText(bytes int) string {
	if bytes%1024 == 0 {
		return fmt.Sprintf("%d KiB", bytes/1024)
	}
	return fmt.Sprintf("%d B", bytes)
}
