// Logcheck verifies one cell's ledger log with Go's sumdb packages, which share no code with Stakehold.
//
//	logcheck -url http://127.0.0.1:8081/v1/log/0 -key VKEY [-old CHECKPOINT] [PROOF...]
//
// It hashes every leaf and compares it with the tiles and the signed root. The leaves need STAKEHOLD_TOKEN.
package main

import (
	"encoding/base64"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

const height = 8

var (
	url     = flag.String("url", "", "the cell's log")
	key     = flag.String("key", "", "the log's verifier key")
	old     = flag.String("old", "", "file of an earlier checkpoint, which the log must extend")
	corrupt = flag.String("corrupt", "", "change one bit of each response whose path starts with this")
)

func check(what string, err error) {
	if err != nil {
		log.Fatalf("%s: %v", what, err)
	}
}

func get(path string) []byte {
	request, err := http.NewRequest("GET", *url+"/"+path, nil)
	check(path, err)
	if strings.HasPrefix(path, "tile/entries/") {
		request.Header.Set("Authorization", "Bearer "+os.Getenv("STAKEHOLD_TOKEN"))
	}
	response, err := http.DefaultClient.Do(request)
	check(path, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(path, err)
	if response.StatusCode != http.StatusOK {
		log.Fatalf("%s: %s %s", path, response.Status, body)
	}
	if *corrupt != "" && strings.HasPrefix(path, *corrupt) {
		body[10] ^= 1
	}
	return body
}

// tilePath converts Go's path to that of C2SP, which omits the height and names the leaves "entries".
func tilePath(tile tlog.Tile) string {
	return strings.Replace(strings.Replace(tile.Path(), "tile/8/", "tile/", 1), "/data/", "/entries/", 1)
}

type tiles struct{}

func (tiles) Height() int                     { return height }
func (tiles) SaveTiles([]tlog.Tile, [][]byte) {}

func (tiles) ReadTiles(wanted []tlog.Tile) (data [][]byte, err error) {
	for _, tile := range wanted {
		data = append(data, get(tilePath(tile)))
	}
	return data, nil
}

// open verifies a checkpoint. tlog.ParseTree accepts only the origin of Go's own database.
func open(signed []byte) tlog.Tree {
	verifier, err := note.NewVerifier(*key)
	check("key", err)
	opened, err := note.Open(signed, note.VerifierList(verifier))
	check("checkpoint", err)
	lines := strings.Split(opened.Text, "\n")
	size, err := strconv.ParseInt(lines[1], 10, 64)
	check("size", err)
	root, err := tlog.ParseHash(lines[2])
	check("root", err)
	return tlog.Tree{N: size, Hash: root}
}

func checkLeaves(tree tlog.Tree, hashes tlog.HashReader) {
	for _, tile := range tlog.NewTiles(height, 0, tree.N) {
		// Some versions also list every narrower form of the last tile.
		if tile.L != 0 || (tile.W < 1<<height && tile.N<<height+int64(tile.W) < tree.N) {
			continue
		}
		signed, err := tlog.ReadTileData(tile, hashes)
		check("tiles", err)
		tile.L = -1
		bundle := get(tilePath(tile))
		for at := 0; at < tile.W; at++ {
			end := 2 + int(binary.BigEndian.Uint16(bundle))
			hash := tlog.RecordHash(bundle[2:end])
			if string(hash[:]) != string(signed[at*tlog.HashSize:][:tlog.HashSize]) {
				log.Fatalf("leaves: leaf %d has another hash", tile.N<<height+int64(at))
			}
			bundle = bundle[end:]
		}
	}
}

func checkProof(text string) {
	head, signed, _ := strings.Cut(text, "\n\n")
	lines, tree := strings.Split(head, "\n"), open([]byte(signed))
	leaf, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(lines[1], "extra "))
	check("extra", err)
	index, err := strconv.ParseInt(strings.TrimPrefix(lines[2], "index "), 10, 64)
	check("index", err)
	var path tlog.RecordProof
	for _, line := range lines[3:] {
		hash, err := tlog.ParseHash(line)
		check("path", err)
		path = append(path, hash)
	}
	check("proof", tlog.CheckRecord(path, tree.N, tree.Hash, index, tlog.RecordHash(leaf)))
	fmt.Printf("%s", leaf)
}

func read(path string) []byte {
	bytes, err := os.ReadFile(path)
	check(path, err)
	return bytes
}

func main() {
	flag.Parse()
	log.SetFlags(0)
	for _, path := range flag.Args() {
		checkProof(string(read(path)))
	}
	tree := open(get("checkpoint"))
	hashes := tlog.TileHashReader(tree, tiles{})
	checkLeaves(tree, hashes)
	if *old != "" {
		earlier := open(read(*old))
		path, err := tlog.ProveTree(tree.N, earlier.N, hashes)
		check("tiles", err)
		check("consistency", tlog.CheckTree(path, tree.N, tree.Hash, earlier.N, earlier.Hash))
	}
	fmt.Printf("%d leaves\n", tree.N)
}
