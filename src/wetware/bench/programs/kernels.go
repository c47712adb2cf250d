// Compute kernels, identical in C, Go, Rust and Python. `kernels NAME SIZE` prints a result.
package main

import (
	"encoding/json"
	"fmt"
	"math"
	"math/bits"
	"os"
	"strconv"
	"strings"
)

func counting(size int) uint64 {
	var sum uint64
	for i := 0; i < size; i++ {
		sum = (sum + uint64(i)) ^ (sum >> 7)
	}
	return sum
}

func sieve(size int) uint64 {
	composite := make([]byte, size)
	var count uint64
	for i := 2; i < size; i++ {
		if composite[i] != 0 {
			continue
		}
		count++
		for k := i * i; k < size; k += i {
			composite[k] = 1
		}
	}
	return count
}

func matrix(size int) uint64 {
	a, b, c := make([]float64, size*size), make([]float64, size*size), make([]float64, size*size)
	for i := 0; i < size; i++ {
		for j := 0; j < size; j++ {
			a[i*size+j], b[i*size+j] = float64((i+2*j)%10), float64((3*i+j)%10)
		}
	}
	for i := 0; i < size; i++ {
		row := c[i*size : (i+1)*size]
		for k := 0; k < size; k++ {
			factor, other := a[i*size+k], b[k*size:(k+1)*size]
			for j := range row {
				row[j] += factor * other[j]
			}
		}
	}
	sum := 0.0
	for _, value := range c {
		sum += value
	}
	return uint64(sum)
}

const (
	year = 365.24
	sun  = 4 * math.Pi * math.Pi
)

type planet struct{ x, y, z, vx, vy, vz, mass float64 }

// The sun and the four large planets.
var start = [5]planet{
	{mass: sun},
	{4.84143144246472090e+00, -1.16032004402742839e+00, -1.03622044471123109e-01, 1.66007664274403694e-03 * year,
		7.69901118419740425e-03 * year, -6.90460016972063023e-05 * year, 9.54791938424326609e-04 * sun},
	{8.34336671824457987e+00, 4.12479856412430479e+00, -4.03523417114321381e-01, -2.76742510726862411e-03 * year,
		4.99852801234917238e-03 * year, 2.30417297573763929e-05 * year, 2.85885980666130812e-04 * sun},
	{1.28943695621391310e+01, -1.51111514016986312e+01, -2.23307578892655734e-01, 2.96460137564761618e-03 * year,
		2.37847173959480950e-03 * year, -2.96589568540237556e-05 * year, 4.36624404335156298e-05 * sun},
	{1.53796971148509165e+01, -2.59193146099879641e+01, 1.79258772950371181e-01, 2.68067772490389322e-03 * year,
		1.62824170038242295e-03 * year, -9.51592254519715870e-05 * year, 5.15138902046611451e-05 * sun},
}

func nbody(size int) uint64 {
	bodies := start
	for _, b := range bodies[1:] {
		bodies[0].vx -= b.vx * b.mass / sun
		bodies[0].vy -= b.vy * b.mass / sun
		bodies[0].vz -= b.vz * b.mass / sun
	}
	for step := 0; step < size; step++ {
		for i := range bodies {
			a := &bodies[i]
			for j := i + 1; j < len(bodies); j++ {
				b := &bodies[j]
				x, y, z := a.x-b.x, a.y-b.y, a.z-b.z
				square := x*x + y*y + z*z
				pull := 0.01 / (square * math.Sqrt(square))
				mine, other := a.mass*pull, b.mass*pull
				a.vx, a.vy, a.vz = a.vx-x*other, a.vy-y*other, a.vz-z*other
				b.vx, b.vy, b.vz = b.vx+x*mine, b.vy+y*mine, b.vz+z*mine
			}
		}
		for i := range bodies {
			b := &bodies[i]
			b.x, b.y, b.z = b.x+0.01*b.vx, b.y+0.01*b.vy, b.z+0.01*b.vz
		}
	}
	energy := 0.0
	for i, a := range bodies {
		energy += a.mass * (a.vx*a.vx + a.vy*a.vy + a.vz*a.vz) / 2
		for _, b := range bodies[i+1:] {
			x, y, z := a.x-b.x, a.y-b.y, a.z-b.z
			energy -= a.mass * b.mass / math.Sqrt(x*x+y*y+z*z)
		}
	}
	return uint64(-energy*1e6 + 0.5)
}

func jsonAgain(size int) uint64 {
	records := make([]string, 1000)
	for i := range records {
		records[i] = fmt.Sprintf(`{"id": %d, "name": "item %d", "price": %d.5, "tags": ["new", "red"], "sold": false, "next": null}`, i, i, i)
	}
	text := []byte("[" + strings.Join(records, ", ") + "]")
	length := 0
	for i := 0; i < size; i++ {
		var value any
		if err := json.Unmarshal(text, &value); err != nil {
			panic(err)
		}
		again, err := json.Marshal(value)
		if err != nil {
			panic(err)
		}
		length += len(again)
	}
	return uint64(length)
}

var k = [64]uint32{
	0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5, 0xd807aa98, 0x12835b01, 0x243185be,
	0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174, 0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa,
	0x5cb0a9dc, 0x76f988da, 0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967, 0x27b70a85,
	0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85, 0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3,
	0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070, 0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f,
	0x682e6ff3, 0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2}

func rotated(word uint32, by int) uint32 { return bits.RotateLeft32(word, -by) }

func hashBlock(state *[8]uint32, block []byte) {
	var w [64]uint32
	for i := 0; i < 16; i++ {
		w[i] = uint32(block[4*i])<<24 | uint32(block[4*i+1])<<16 | uint32(block[4*i+2])<<8 | uint32(block[4*i+3])
	}
	for i := 16; i < 64; i++ {
		w[i] = w[i-16] + w[i-7] + (rotated(w[i-15], 7) ^ rotated(w[i-15], 18) ^ w[i-15]>>3) +
			(rotated(w[i-2], 17) ^ rotated(w[i-2], 19) ^ w[i-2]>>10)
	}
	a, b, c, d, e, f, g, h := state[0], state[1], state[2], state[3], state[4], state[5], state[6], state[7]
	for i := 0; i < 64; i++ {
		one := h + (rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)) + ((e & f) ^ (^e & g)) + k[i] + w[i]
		two := (rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) + ((a & b) ^ (a & c) ^ (b & c))
		h, g, f, e, d, c, b, a = g, f, e, d+one, c, b, a, one+two
	}
	for i, value := range [8]uint32{a, b, c, d, e, f, g, h} {
		state[i] += value
	}
}

// The standard library's version is written in assembly, which is not available for WebAssembly.
func sha256(size int) uint64 {
	state := [8]uint32{0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19}
	kib, last := make([]byte, 1024), make([]byte, 64)
	for i := range kib {
		kib[i] = byte(i)
	}
	for i := 0; i < size; i++ {
		for block := 0; block < 1024; block += 64 {
			hashBlock(&state, kib[block:block+64])
		}
	}
	last[0] = 0x80
	for i := 0; i < 8; i++ {
		last[56+i] = byte(uint64(size) * 8192 >> (56 - 8*i))
	}
	hashBlock(&state, last)
	return uint64(state[0])<<32 | uint64(state[1])
}

func main() {
	kernels := map[string]func(int) uint64{
		"counting": counting, "sieve": sieve, "matrix": matrix, "nbody": nbody, "json": jsonAgain, "sha256": sha256}
	size, err := strconv.Atoi(os.Args[2])
	if err != nil {
		panic(err)
	}
	fmt.Println(kernels[os.Args[1]](size))
}
