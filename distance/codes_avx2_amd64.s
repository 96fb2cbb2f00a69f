#include "textflag.h"
#include "codes_amd64.h"

// func differencesAVX2(a, b *float32, n int) (lo, hi float32)
// n is a multiple of 64.
TEXT ·differencesAVX2(SB), NOSPLIT, $0-32
	MOVQ    a+0(FP), SI
	MOVQ    b+8(FP), DI
	MOVQ    n+16(FP), CX
	VMOVUPS (SI), Y0
	VSUBPS  (DI), Y0, Y0
	VMOVAPS Y0, Y1
	VMOVAPS Y0, Y2
	VMOVAPS Y0, Y3

by16:
	VMOVUPS (SI), Y4
	VMOVUPS 32(SI), Y5
	VSUBPS  (DI), Y4, Y4
	VSUBPS  32(DI), Y5, Y5
	VMINPS  Y4, Y0, Y0
	VMAXPS  Y4, Y1, Y1
	VMINPS  Y5, Y2, Y2
	VMAXPS  Y5, Y3, Y3
	ADDQ    $64, SI
	ADDQ    $64, DI
	SUBQ    $16, CX
	JNZ     by16

	VMINPS       Y2, Y0, Y0
	VMAXPS       Y3, Y1, Y1
	extremes
	VZEROUPPER
	MOVSS        X0, lo+24(FP)
	MOVSS        X1, hi+28(FP)
	RET

// order undoes what packing, which keeps to the halves of a register, does to groups of four.
DATA order<>+0(SB)/8, $0x0703060205010400
GLOBL order<>(SB), RODATA|NOPTR, $8

// steps gives those of eight dimensions.
#define steps(at, y) \
	VMOVUPS    at(SI), y    \
	VSUBPS     at(DX), y, y \
	VSUBPS     Y0, y, y     \
	VMULPS     Y1, y, y     \
	VADDPS     Y2, y, y     \
	VCVTTPS2DQ y, y

// plane writes one bit of each of the 32 steps in Y4, a byte each.
#define plane(shift, to) \
	VPSLLW    $shift, Y4, Y5 \
	VPMOVMSKB Y5, AX         \
	MOVL      AX, to(DI)

// thirtytwo writes four bytes of each plane.
#define thirtytwo(at) \
	steps(at*32, Y4)     \
	steps(at*32+32, Y5)  \
	steps(at*32+64, Y6)  \
	steps(at*32+96, Y7)  \
	VPACKSSDW Y5, Y4, Y4 \
	VPACKSSDW Y7, Y6, Y6 \
	VPACKUSWB Y6, Y4, Y4 \
	VPERMD    Y4, Y3, Y4 \
	plane(7, at)         \
	plane(6, at+8)       \
	plane(5, at+16)      \
	plane(4, at+24)

// func slicePlanesAVX2(dst *uint64, a, b *float32, n int, lo, perStep float32)
// n is a multiple of 64.
TEXT ·slicePlanesAVX2(SB), NOSPLIT, $0-40
	MOVQ         dst+0(FP), DI
	MOVQ         a+8(FP), SI
	MOVQ         b+16(FP), DX
	MOVQ         n+24(FP), CX
	VBROADCASTSS lo+32(FP), Y0
	VBROADCASTSS perStep+36(FP), Y1
	VBROADCASTSS half<>(SB), Y2
	VPMOVZXBD    order<>(SB), Y3

by64:
	thirtytwo(0)
	thirtytwo(4)
	ADDQ $256, SI
	ADDQ $256, DX
	ADDQ $32, DI
	SUBQ $64, CX
	JNZ  by64
	VZEROUPPER
	RET

// ones has the number of ones of each half of a byte, then the mask of one.
DATA ones<>+0(SB)/8, $0x0302020102010100
DATA ones<>+8(SB)/8, $0x0403030203020201
DATA ones<>+16(SB)/8, $0x0f0f0f0f0f0f0f0f
GLOBL ones<>(SB), RODATA|NOPTR, $24

// lookup adds to sum what a table says of the halves of bytes that codes and query have in common.
#define lookup(codes, table, sum) \
	VPAND   Y12, codes, Y13 \
	VPSHUFB Y13, table, Y13 \
	VPADDB  Y13, sum, sum

// count does so for a plane of the query and all eight rows. A byte's sum stays below 121.
#define count(at, table) \
	VPBROADCASTQ at(R11), Y12 \
	lookup(Y8, table, Y6)     \
	lookup(Y9, table, Y7)     \
	VPSRLQ       $4, Y12, Y12 \
	lookup(Y10, table, Y6)    \
	lookup(Y11, table, Y7)

// func boundsAVX2(dst *float32, codes *uint64, factors *float32, query *uint64, words, groups int, w *weights)
TEXT ·boundsAVX2(SB), NOSPLIT, $0-56
	MOVQ           dst+0(FP), DI
	MOVQ           codes+8(FP), SI
	MOVQ           factors+16(FP), DX
	MOVQ           query+24(FP), R8
	MOVQ           words+32(FP), R9
	MOVQ           groups+40(FP), CX
	MOVQ           w+48(FP), R10
	VBROADCASTI128 ones<>(SB), Y0     // a table for each plane, with its weight
	VPADDB         Y0, Y0, Y1
	VPADDB         Y1, Y1, Y2
	VPADDB         Y2, Y2, Y3
	VPBROADCASTQ   ones<>+16(SB), Y14

group:
	VPXOR Y4, Y4, Y4
	VPXOR Y5, Y5, Y5
	MOVQ  R8, R11
	MOVQ  R9, R12

word:
	VMOVDQU (SI), Y8
	VMOVDQU 32(SI), Y9
	VPSRLQ  $4, Y8, Y10
	VPSRLQ  $4, Y9, Y11
	VPAND   Y14, Y8, Y8
	VPAND   Y14, Y9, Y9
	VPAND   Y14, Y10, Y10
	VPAND   Y14, Y11, Y11
	VPXOR   Y6, Y6, Y6
	VPXOR   Y7, Y7, Y7
	count(0, Y0)
	count(8, Y1)
	count(16, Y2)
	count(24, Y3)
	VPXOR   Y13, Y13, Y13
	VPSADBW Y13, Y6, Y6
	VPSADBW Y13, Y7, Y7
	VPADDQ  Y6, Y4, Y4
	VPADDQ  Y7, Y5, Y5
	ADDQ    $64, SI
	ADDQ    $32, R11
	DECQ    R12
	JNZ     word

	VSHUFPS   $0x88, Y5, Y4, Y4
	VPERMQ    $0xD8, Y4, Y4
	VCVTDQ2PS Y4, Y4
	weights
	weigh
	DECQ CX
	JNZ  group
	VZEROUPPER
	RET
