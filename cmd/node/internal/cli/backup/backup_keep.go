package backup

import (
	"fmt"
	"io"
	"net/url"
	"os"

	"floe/cmd/node/internal/cli/outfile"
	"floe/transport/http/backup"
)

// keepOtherClustersBackup protects the file at path, which the backup next is about to replace. A node that has started without
// its data bootstraps another cluster, and a nightly job would then overwrite the only copy of that data.
//
// An empty cluster is refused. One with content may be the result of a restore, or may have only the topics that reconnecting
// clients have created. A backup cannot tell those apart, so the file is copied, and the copy's name is returned.
func keepOtherClustersBackup(path string, next backup.Header) (kept string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", nil // there is no file, or none that this user could restore
	}
	defer f.Close()

	old, _, err := backup.Copy(io.Discard, f)
	if err != nil || old.ClusterID == next.ClusterID {
		return "", nil
	}
	id := url.PathEscape(old.ClusterID)
	if isEmpty(next) && !isEmpty(old) {
		return "", fmt.Errorf("cluster %s is empty, and %s holds a backup of cluster %s; nothing was written. "+
			"Check that the nodes run on their data; to back up this cluster anyway, move that file or name another",
			next.ClusterID, path, id)
	}

	kept = path + "." + id
	err = outfile.Replace(kept, func(to io.Writer) error {
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return err
		}
		_, err := io.Copy(to, f)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("keep the backup of cluster %s: %w", id, err)
	}
	return kept, nil
}

// isEmpty reports whether a header counts no content. Links, subscribers and queue groups need a topic.
func isEmpty(h backup.Header) bool {
	return h.Topics+h.Routes+h.MEIDs+h.SliceFiles == 0 && !isRestricted(h)
}
