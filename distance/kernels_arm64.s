#include "textflag.h"

// Instructions that Go's assembler lacks. Operands are register numbers in Go's order: d = n op m.
#define OP(code, m, n, d) WORD $(code | (m)<<16 | (n)<<5 | (d))
#define FADD4(m, n, d)   OP(0x4E20D400, m, n, d)
#define FSUB4(m, n, d)   OP(0x4EA0D400, m, n, d)
#define FMUL4(m, n, d)   OP(0x6E20DC00, m, n, d)
#define FABD4(m, n, d)   OP(0x6EA0D400, m, n, d)
#define FADDP4(m, n, d)  OP(0x6E20D400, m, n, d)
#define FMIN4(m, n, d)   OP(0x4EA0F400, m, n, d)
#define FMAX4(m, n, d)   OP(0x4E20F400, m, n, d)
#define FMINV4(n, d)     OP(0x6EB0F800, 0, n, d)
#define FMAXV4(n, d)     OP(0x6E30F800, 0, n, d)
#define FCVTZS4(n, d)    OP(0x4EA1B800, 0, n, d)
#define SCVTF4(n, d)     OP(0x4E21D800, 0, n, d)
#define SMULLB(m, n, d)  OP(0x0E20C000, m, n, d)
#define SMULL2B(m, n, d) OP(0x4E20C000, m, n, d)
#define UADDLPB(n, d)    OP(0x6E202800, 0, n, d)
#define UADALPH(n, d)    OP(0x6E606800, 0, n, d)
#define SADALPH(n, d)    OP(0x4E606800, 0, n, d)

// LOAD reads the next 16 floats at R0 into V0-V3, and those at R1 into V4-V7.
#define LOAD \
	VLD1.P 64(R0), [V0.S4, V1.S4, V2.S4, V3.S4]; \
	VLD1.P 64(R1), [V4.S4, V5.S4, V6.S4, V7.S4]

#define SUBTRACT FSUB4(4, 0, 0); FSUB4(5, 1, 1); FSUB4(6, 2, 2); FSUB4(7, 3, 3)

// V16-V19 are accumulators. TOTAL leaves the sum of their lanes in F16.
#define CLEAR VMOVI $0, V16.B16; VMOVI $0, V17.B16; VMOVI $0, V18.B16; VMOVI $0, V19.B16
#define TOTAL FADD4(17, 16, 16); FADD4(19, 18, 18); FADD4(18, 16, 16); FADDP4(16, 16, 16); FADDP4(16, 16, 16)

// func dotNEON(a, b *float32, n int) float32
TEXT ·dotNEON(SB), NOSPLIT, $0-28
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	CLEAR

loop:
	LOAD
	VFMLA V0.S4, V4.S4, V16.S4
	VFMLA V1.S4, V5.S4, V17.S4
	VFMLA V2.S4, V6.S4, V18.S4
	VFMLA V3.S4, V7.S4, V19.S4
	SUBS  $16, R2
	BGT   loop
	TOTAL
	FMOVS F16, ret+24(FP)
	RET

// func squaredNEON(a, b *float32, n int) float32
TEXT ·squaredNEON(SB), NOSPLIT, $0-28
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	CLEAR

loop:
	LOAD
	SUBTRACT
	VFMLA V0.S4, V0.S4, V16.S4
	VFMLA V1.S4, V1.S4, V17.S4
	VFMLA V2.S4, V2.S4, V18.S4
	VFMLA V3.S4, V3.S4, V19.S4
	SUBS  $16, R2
	BGT   loop
	TOTAL
	FMOVS F16, ret+24(FP)
	RET

// func manhattanNEON(a, b *float32, n int) float32
TEXT ·manhattanNEON(SB), NOSPLIT, $0-28
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	CLEAR

loop:
	LOAD
	FABD4(4, 0, 0); FABD4(5, 1, 1); FABD4(6, 2, 2); FABD4(7, 3, 3)
	FADD4(0, 16, 16); FADD4(1, 17, 17); FADD4(2, 18, 18); FADD4(3, 19, 19)
	SUBS  $16, R2
	BGT   loop
	TOTAL
	FMOVS F16, ret+24(FP)
	RET

// func dotBytesNEON(a, b *int8, n int) int32
TEXT ·dotBytesNEON(SB), NOSPLIT, $0-28
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	CLEAR

loop:
	VLD1.P 16(R0), [V0.B16]
	VLD1.P 16(R1), [V1.B16]
	SMULLB(1, 0, 2); SMULL2B(1, 0, 3)
	SADALPH(2, 16); SADALPH(3, 17)
	SUBS   $16, R2
	BGT    loop
	VADD   V17.S4, V16.S4, V16.S4
	VADDV  V16.S4, V16
	VMOV   V16.S[0], R0
	MOVW   R0, ret+24(FP)
	RET

// func differencesNEON(a, b *float32, n int) (lo, hi float32)
TEXT ·differencesNEON(SB), NOSPLIT, $0-32
	MOVD a+0(FP), R0
	MOVD b+8(FP), R1
	MOVD n+16(FP), R2
	VLD1 (R0), [V0.S4]
	VLD1 (R1), [V4.S4]
	FSUB4(4, 0, 16); FSUB4(4, 0, 17)

loop:
	LOAD
	SUBTRACT
	FMIN4(1, 0, 4); FMIN4(3, 2, 5); FMIN4(5, 4, 4); FMIN4(4, 16, 16)
	FMAX4(1, 0, 6); FMAX4(3, 2, 7); FMAX4(7, 6, 6); FMAX4(6, 17, 17)
	SUBS  $16, R2
	BGT   loop
	FMINV4(16, 16); FMAXV4(17, 17)
	FMOVS F16, lo+24(FP)
	FMOVS F17, hi+28(FP)
	RET

// QUANTIZE turns the next 16 differences into a byte each. V20 is lo, V21 perStep and V22 one half.
#define STEPS(v) FSUB4(20, v, v); FMUL4(21, v, v); FADD4(22, v, v); FCVTZS4(v, v)
#define QUANTIZE(bytes) \
	LOAD; SUBTRACT; STEPS(0); STEPS(1); STEPS(2); STEPS(3); \
	VUZP1 V1.H8, V0.H8, V0.H8; \
	VUZP1 V3.H8, V2.H8, V2.H8; \
	VUZP1 V2.B16, V0.B16, bytes

// PLANE stores one bit of each byte of V16-V19 as a word at R3. V23 has each byte's place value.
#define PLACE(bytes, out) VCMTST V4.B16, bytes, out; VAND V23.B16, out, out
#define PLANE(bit) \
	VMOVI   $bit, V4.B16; \
	PLACE(V16.B16, V0.B16); PLACE(V17.B16, V1.B16); PLACE(V18.B16, V2.B16); PLACE(V19.B16, V3.B16); \
	VADDP   V1.B16, V0.B16, V0.B16; \
	VADDP   V3.B16, V2.B16, V2.B16; \
	VADDP   V2.B16, V0.B16, V0.B16; \
	VADDP   V0.B16, V0.B16, V0.B16; \
	FMOVD.P F0, 8(R3)

// func slicePlanesNEON(dst *uint64, a, b *float32, words int, lo, perStep float32)
TEXT ·slicePlanesNEON(SB), NOSPLIT, $0-40
	MOVD  dst+0(FP), R3
	MOVD  a+8(FP), R0
	MOVD  b+16(FP), R1
	MOVD  words+24(FP), R2
	FMOVS lo+32(FP), F20
	FMOVS perStep+36(FP), F21
	FMOVS $0.5, F22
	VDUP  V20.S[0], V20.S4
	VDUP  V21.S[0], V21.S4
	VDUP  V22.S[0], V22.S4
	MOVD  $0x8040201008040201, R4
	VDUP  R4, V23.D2

loop:
	QUANTIZE(V16.B16); QUANTIZE(V17.B16); QUANTIZE(V18.B16); QUANTIZE(V19.B16)
	PLANE(1); PLANE(2); PLANE(4); PLANE(8)
	SUBS $1, R2
	BGT  loop
	RET

// WEIGH adds the products of two rows' code words with the query's planes, V4-V7, to an accumulator.
// A byte's weighted count is at most 120.
#define ONES(code, plane, out) VAND code, plane, out; VCNT out, out
#define LOWER(code, plane) ONES(code, plane, V9.B16); VADD V8.B16, V8.B16, V8.B16; VADD V9.B16, V8.B16, V8.B16
#define WEIGH(code, sum) \
	ONES(code, V7.B16, V8.B16); LOWER(code, V6.B16); LOWER(code, V5.B16); LOWER(code, V4.B16); \
	UADDLPB(8, 8); UADALPH(8, sum)

// BOUND replaces the squares of four rows by their bounds. V20-V25 are the fields of weights.
#define BOUND(sum, square, scale, ones, err) \
	SCVTF4(sum, sum); FMUL4(23, sum, sum); FMUL4(22, ones, ones); FADD4(ones, sum, sum); FSUB4(24, sum, sum); \
	FMUL4(20, square, square); FADD4(21, square, square); \
	FMUL4(scale, sum, sum); FSUB4(sum, square, square); \
	FMUL4(25, err, err); FSUB4(err, square, square)

// func boundsNEON(dst *float32, codes *uint64, factors *float32, query *uint64, words, groups int, w *weights)
TEXT ·boundsNEON(SB), NOSPLIT, $0-56
	MOVD  dst+0(FP), R0
	MOVD  codes+8(FP), R1
	MOVD  factors+16(FP), R2
	MOVD  groups+40(FP), R5
	MOVD  w+48(FP), R6
	VLD4R (R6), [V20.S4, V21.S4, V22.S4, V23.S4]
	ADD   $16, R6
	VLD2R (R6), [V24.S4, V25.S4]

group:
	MOVD query+24(FP), R3
	MOVD words+32(FP), R4
	CLEAR

word:
	VLD1.P 64(R1), [V0.D2, V1.D2, V2.D2, V3.D2]
	VLD4R  (R3), [V4.D2, V5.D2, V6.D2, V7.D2]
	ADD    $32, R3
	WEIGH(V0.B16, 16); WEIGH(V1.B16, 17); WEIGH(V2.B16, 18); WEIGH(V3.B16, 19)
	SUBS   $1, R4
	BGT    word
	VADDP  V17.S4, V16.S4, V16.S4
	VADDP  V19.S4, V18.S4, V17.S4
	VLD1.P 64(R2), [V0.S4, V1.S4, V2.S4, V3.S4]
	VLD1.P 64(R2), [V4.S4, V5.S4, V6.S4, V7.S4]
	BOUND(16, 0, 2, 4, 6)
	BOUND(17, 1, 3, 5, 7)
	VST1.P [V0.S4, V1.S4], 32(R0)
	SUBS   $1, R5
	BGT    group
	RET

// func prefetch(p unsafe.Pointer, bytes int)
TEXT ·prefetch(SB), NOSPLIT, $0-16
	MOVD p+0(FP), R0
	MOVD bytes+8(FP), R1

loop:
	PRFM (R0), PLDL1KEEP
	ADD  $64, R0
	SUBS $64, R1
	BGT  loop
	RET
