#include "textflag.h"
#include "codes_amd64.h"

// func differencesAVX512(a, b *float32, n int) (lo, hi float32)
// n is a multiple of 64.
TEXT ·differencesAVX512(SB), NOSPLIT, $0-32
	MOVQ      a+0(FP), SI
	MOVQ      b+8(FP), DI
	MOVQ      n+16(FP), CX
	VMOVUPS   (SI), Z0
	VSUBPS    (DI), Z0, Z0
	VMOVAPS   Z0, Z1
	VMOVAPS   Z0, Z2
	VMOVAPS   Z0, Z3

by32:
	VMOVUPS   (SI), Z4
	VMOVUPS   64(SI), Z5
	VSUBPS    (DI), Z4, Z4
	VSUBPS    64(DI), Z5, Z5
	VMINPS    Z4, Z0, Z0
	VMAXPS    Z4, Z1, Z1
	VMINPS    Z5, Z2, Z2
	VMAXPS    Z5, Z3, Z3
	ADDQ      $128, SI
	ADDQ      $128, DI
	SUBQ      $32, CX
	JNZ       by32
	VMINPS    Z2, Z0, Z0
	VMAXPS    Z3, Z1, Z1

	VEXTRACTF64X4 $1, Z0, Y2
	VEXTRACTF64X4 $1, Z1, Y3
	VMINPS        Y2, Y0, Y0
	VMAXPS        Y3, Y1, Y1
	extremes
	VZEROUPPER
	MOVSS         X0, lo+24(FP)
	MOVSS         X1, hi+28(FP)
	RET

// sixteen writes two bytes of each plane: the bits of 16 steps.
#define sixteen(at) \
	VMOVUPS    at*32(SI), Z4     \
	VSUBPS     at*32(DX), Z4, Z4 \
	VSUBPS     Z0, Z4, Z4        \
	VMULPS     Z1, Z4, Z4        \
	VADDPS     Z2, Z4, Z4        \
	VCVTTPS2DQ Z4, Z4            \
	VPTESTMD   Z5, Z4, K1        \
	VPTESTMD   Z6, Z4, K2        \
	VPTESTMD   Z7, Z4, K3        \
	VPTESTMD   Z8, Z4, K4        \
	KMOVW      K1, at(DI)        \
	KMOVW      K2, at+8(DI)      \
	KMOVW      K3, at+16(DI)     \
	KMOVW      K4, at+24(DI)

// func slicePlanesAVX512(dst *uint64, a, b *float32, n int, lo, perStep float32)
// n is a multiple of 64.
TEXT ·slicePlanesAVX512(SB), NOSPLIT, $0-40
	MOVQ         dst+0(FP), DI
	MOVQ         a+8(FP), SI
	MOVQ         b+16(FP), DX
	MOVQ         n+24(FP), CX
	VBROADCASTSS lo+32(FP), Z0
	VBROADCASTSS perStep+36(FP), Z1
	VBROADCASTSS half<>(SB), Z2
	MOVL         $1, AX
	VPBROADCASTD AX, Z5
	VPSLLD       $1, Z5, Z6
	VPSLLD       $2, Z5, Z7
	VPSLLD       $3, Z5, Z8

by64:
	sixteen(0)
	sixteen(2)
	sixteen(4)
	sixteen(6)
	ADDQ       $256, SI
	ADDQ       $256, DX
	ADDQ       $32, DI
	SUBQ       $64, CX
	JNZ        by64
	VZEROUPPER
	RET

// func boundsAVX512(dst *float32, codes *uint64, factors *float32, query *uint64, words, groups int, w *weights)
TEXT ·boundsAVX512(SB), NOSPLIT, $0-56
	MOVQ         dst+0(FP), DI
	MOVQ         codes+8(FP), SI
	MOVQ         factors+16(FP), DX
	MOVQ         query+24(FP), R8
	MOVQ         words+32(FP), R9
	MOVQ         groups+40(FP), CX
	MOVQ         w+48(FP), R10
	weights

group:
	VPXORQ Z0, Z0, Z0
	VPXORQ Z1, Z1, Z1
	VPXORQ Z2, Z2, Z2
	VPXORQ Z3, Z3, Z3
	MOVQ   R8, R11
	MOVQ   R9, R12

word:
	PREFETCHT0  2048(SI) // a list is too short for the hardware's prefetcher
	VMOVDQU64   (SI), Z4
	VPANDQ.BCST 0(R11), Z4, Z5
	VPANDQ.BCST 8(R11), Z4, Z6
	VPANDQ.BCST 16(R11), Z4, Z7
	VPANDQ.BCST 24(R11), Z4, Z4
	VPOPCNTQ    Z5, Z5
	VPOPCNTQ    Z6, Z6
	VPOPCNTQ    Z7, Z7
	VPOPCNTQ    Z4, Z4
	VPADDQ      Z5, Z0, Z0
	VPADDQ      Z6, Z1, Z1
	VPADDQ      Z7, Z2, Z2
	VPADDQ      Z4, Z3, Z3
	ADDQ        $64, SI
	ADDQ        $32, R11
	DECQ        R12
	JNZ         word

	VPSLLQ     $1, Z1, Z1
	VPSLLQ     $2, Z2, Z2
	VPSLLQ     $3, Z3, Z3
	VPADDQ     Z1, Z0, Z0
	VPADDQ     Z3, Z2, Z2
	VPADDQ     Z2, Z0, Z0
	VCVTUQQ2PS Z0, Y4
	weigh
	DECQ CX
	JNZ  group
	VZEROUPPER
	RET
