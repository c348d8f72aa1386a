package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/transport/http/backup"
)

const releasedBackups = "../../../../../scripts/e2e/cluster/testdata/releases/"

func TestInspectAcceptsReleasedBackups(t *testing.T) {
	files, _ := filepath.Glob(releasedBackups + "*.backup")
	if len(files) < 2 {
		t.Fatalf("released backups = %q, want at least 2", files)
	}
	for _, file := range files {
		code, out, errs := clitest.RunPatiently(t, nil, "backup", "inspect", file, "--json")
		var got backupResult
		if err := json.Unmarshal([]byte(out), &got); code != 0 || err != nil || got.Topics == 0 || got.Digest == "" {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q", file, code, out, errs)
		}
	}
}

func TestInspectRejectsWhatRestoreWould(t *testing.T) {
	good, err := os.ReadFile(releasedBackups + "v0.3.0.backup")
	if err != nil {
		t.Fatal(err)
	}
	header, content, err := backup.Content(good)
	if err != nil {
		t.Fatal(err)
	}
	withChecksum := func(h backup.Header, content []byte) []byte {
		var b bytes.Buffer
		if err := backup.Write(&b, h, func(w io.Writer) error { _, err := w.Write(content); return err }); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	flipped, otherDigest, newer := bytes.Clone(good), header, header
	flipped[len(flipped)-40] ^= 1
	otherDigest.Digest, newer.ClusterVersion = "0", 99
	for name, tt := range map[string]struct {
		data []byte
		want string
	}{
		"empty":        {nil, "not a floe backup"},
		"truncated":    {good[:len(good)-1], "checksum mismatch"},
		"extended":     {append(bytes.Clone(good), '\n'), "checksum mismatch"},
		"flipped bit":  {flipped, "checksum mismatch"},
		"half a state": {withChecksum(header, content[:len(content)/2]), "truncated or corrupt"},
		"other digest": {withChecksum(otherDigest, content), "does not match the digest"},
		"newer":        {withChecksum(newer, content), "upgrade floe"},
	} {
		code, out, errs := clitest.RunPatiently(t, nil, "backup", "inspect", clitest.WriteTemp(t, "b", string(tt.data)))
		if code != 1 || out != "" || !strings.Contains(errs, tt.want) {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q, want 1 and %q", name, code, out, errs, tt.want)
		}
	}
}

// The file has only zeros, so reading it would give another error.
func TestInspectRefusesAnOversizedFileUnread(t *testing.T) {
	path := filepath.Join(t.TempDir(), "huge.backup")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, maxBackupFile+1)); err != nil {
		t.Fatal(err)
	}
	code, _, errs := clitest.RunPatiently(t, nil, "backup", "inspect", path)
	if code != 1 || !strings.Contains(errs, "the limit of a backup") {
		t.Errorf("exit code %d, stderr %q", code, errs)
	}
}
