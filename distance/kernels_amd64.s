#include "textflag.h"

// func squaredAVX2(a, b *float32, n int) float32
TEXT ·squaredAVX2(SB), NOSPLIT, $0-28
	MOVQ   a+0(FP), SI
	MOVQ   b+8(FP), DI
	MOVQ   n+16(FP), CX
	VXORPS Y0, Y0, Y0
	VXORPS Y1, Y1, Y1
	VXORPS Y2, Y2, Y2
	VXORPS Y3, Y3, Y3

by32:
	CMPQ        CX, $32
	JLT         by8
	VMOVUPS     (SI), Y4
	VMOVUPS     32(SI), Y5
	VMOVUPS     64(SI), Y6
	VMOVUPS     96(SI), Y7
	VSUBPS      (DI), Y4, Y4
	VSUBPS      32(DI), Y5, Y5
	VSUBPS      64(DI), Y6, Y6
	VSUBPS      96(DI), Y7, Y7
	VFMADD231PS Y4, Y4, Y0
	VFMADD231PS Y5, Y5, Y1
	VFMADD231PS Y6, Y6, Y2
	VFMADD231PS Y7, Y7, Y3
	ADDQ        $128, SI
	ADDQ        $128, DI
	SUBQ        $32, CX
	JMP         by32

by8:
	CMPQ        CX, $8
	JLT         sum
	VMOVUPS     (SI), Y4
	VSUBPS      (DI), Y4, Y4
	VFMADD231PS Y4, Y4, Y0
	ADDQ        $32, SI
	ADDQ        $32, DI
	SUBQ        $8, CX
	JMP         by8

sum:
	VADDPS       Y1, Y0, Y0
	VADDPS       Y3, Y2, Y2
	VADDPS       Y2, Y0, Y0
	VEXTRACTF128 $1, Y0, X1
	VADDPS       X1, X0, X0
	VHADDPS      X0, X0, X0
	VHADDPS      X0, X0, X0
	VZEROUPPER
	MOVSS        X0, ret+24(FP)
	RET

// func dot4AVX2(q, rows *float32, stride, n int, dst *[4]float32)
TEXT ·dot4AVX2(SB), NOSPLIT, $0-40
	MOVQ   q+0(FP), SI
	MOVQ   rows+8(FP), R8
	MOVQ   stride+16(FP), AX
	MOVQ   n+24(FP), CX
	MOVQ   dst+32(FP), DI
	LEAQ   (R8)(AX*4), R9
	LEAQ   (R9)(AX*4), R10
	LEAQ   (R10)(AX*4), R11
	VXORPS Y0, Y0, Y0
	VXORPS Y1, Y1, Y1
	VXORPS Y2, Y2, Y2
	VXORPS Y3, Y3, Y3
	VXORPS Y4, Y4, Y4
	VXORPS Y5, Y5, Y5
	VXORPS Y6, Y6, Y6
	VXORPS Y7, Y7, Y7
	XORQ   BX, BX

by16:
	CMPQ        CX, $16
	JLT         by8
	VMOVUPS     (SI)(BX*1), Y8
	VMOVUPS     32(SI)(BX*1), Y9
	VFMADD231PS (R8)(BX*1), Y8, Y0
	VFMADD231PS (R9)(BX*1), Y8, Y1
	VFMADD231PS (R10)(BX*1), Y8, Y2
	VFMADD231PS (R11)(BX*1), Y8, Y3
	VFMADD231PS 32(R8)(BX*1), Y9, Y4
	VFMADD231PS 32(R9)(BX*1), Y9, Y5
	VFMADD231PS 32(R10)(BX*1), Y9, Y6
	VFMADD231PS 32(R11)(BX*1), Y9, Y7
	ADDQ        $64, BX
	SUBQ        $16, CX
	JMP         by16

by8:
	CMPQ        CX, $8
	JLT         sum
	VMOVUPS     (SI)(BX*1), Y8
	VFMADD231PS (R8)(BX*1), Y8, Y0
	VFMADD231PS (R9)(BX*1), Y8, Y1
	VFMADD231PS (R10)(BX*1), Y8, Y2
	VFMADD231PS (R11)(BX*1), Y8, Y3

sum:
	VADDPS Y4, Y0, Y0
	VADDPS Y5, Y1, Y1
	VADDPS Y6, Y2, Y2
	VADDPS Y7, Y3, Y3

	// Each half of Y0 ends as four partial sums, one of each row.
	VHADDPS      Y1, Y0, Y0
	VHADDPS      Y3, Y2, Y2
	VHADDPS      Y2, Y0, Y0
	VEXTRACTF128 $1, Y0, X1
	VADDPS       X1, X0, X0
	VMOVUPS      X0, (DI)
	VZEROUPPER
	RET

// fold adds the halves of a row's sums, as dot4AVX2 adds its two.
#define fold(z, y) \
	VEXTRACTF64X4 $1, z, Y8 \
	VADDPS        Y8, y, y

// func dot8AVX512(dst, q, rows *float32, stride, n, eights int)
TEXT ·dot8AVX512(SB), NOSPLIT, $0-48
	MOVQ dst+0(FP), DI
	MOVQ rows+16(FP), R8
	MOVQ stride+24(FP), AX
	MOVQ eights+40(FP), DX
	SHLQ $2, AX
	LEAQ (AX)(AX*2), BX

eight:
	VXORPS Y0, Y0, Y0
	VXORPS Y1, Y1, Y1
	VXORPS Y2, Y2, Y2
	VXORPS Y3, Y3, Y3
	VXORPS Y4, Y4, Y4
	VXORPS Y5, Y5, Y5
	VXORPS Y6, Y6, Y6
	VXORPS Y7, Y7, Y7
	MOVQ   q+8(FP), SI
	MOVQ   n+32(FP), CX
	MOVQ   R8, R9
	LEAQ   (R8)(AX*4), R10

by16:
	VMOVUPS     (SI), Z8
	VFMADD231PS (R9), Z8, Z0
	VFMADD231PS (R9)(AX*1), Z8, Z1
	VFMADD231PS (R9)(AX*2), Z8, Z2
	VFMADD231PS (R9)(BX*1), Z8, Z3
	VFMADD231PS (R10), Z8, Z4
	VFMADD231PS (R10)(AX*1), Z8, Z5
	VFMADD231PS (R10)(AX*2), Z8, Z6
	VFMADD231PS (R10)(BX*1), Z8, Z7
	ADDQ        $64, SI
	ADDQ        $64, R9
	ADDQ        $64, R10
	SUBQ        $16, CX
	JNZ         by16

	fold(Z0, Y0)
	fold(Z1, Y1)
	fold(Z2, Y2)
	fold(Z3, Y3)
	fold(Z4, Y4)
	fold(Z5, Y5)
	fold(Z6, Y6)
	fold(Z7, Y7)
	VHADDPS    Y1, Y0, Y0
	VHADDPS    Y3, Y2, Y2
	VHADDPS    Y5, Y4, Y4
	VHADDPS    Y7, Y6, Y6
	VHADDPS    Y2, Y0, Y0
	VHADDPS    Y6, Y4, Y4
	VPERM2F128 $0x20, Y4, Y0, Y1
	VPERM2F128 $0x31, Y4, Y0, Y2
	VADDPS     Y2, Y1, Y1
	VMOVUPS    Y1, (DI)
	ADDQ       $32, DI
	LEAQ       (R8)(AX*8), R8
	DECQ       DX
	JNZ        eight
	VZEROUPPER
	RET

// func prefetch(p unsafe.Pointer, bytes int)
TEXT ·prefetch(SB), NOSPLIT, $0-16
	MOVQ p+0(FP), SI
	MOVQ bytes+8(FP), CX
	ADDQ SI, CX
	ANDQ $-64, SI

line:
	PREFETCHT0 (SI)
	ADDQ       $64, SI
	CMPQ       SI, CX
	JCS        line
	RET

// func inStepsAVX2(dst *int8, v *float32, n int, s *stepped)
TEXT ·inStepsAVX2(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ v+8(FP), SI
	MOVQ n+16(FP), CX
	MOVQ s+24(FP), DX

	VPCMPEQD Y1, Y1, Y1
	VPSRLD   $1, Y1, Y1 // all but the sign
	VPXOR    Y0, Y0, Y0
	MOVQ     CX, AX

most:
	VPAND   -32(SI)(AX*4), Y1, Y2
	VPMAXUD Y2, Y0, Y0
	SUBQ    $8, AX
	JNZ     most

	VEXTRACTI128 $1, Y0, X1
	VPMAXUD      X1, X0, X0
	VPSHUFD      $0x4e, X0, X1
	VPMAXUD      X1, X0, X0
	VPSHUFD      $0xb1, X0, X1
	VPMAXUD      X1, X0, X0
	MOVL         $0x42fe0000, AX // 127
	VMOVD        AX, X1
	VDIVSS       X1, X0, X0
	VMAXSS       (DX), X0, X0
	VMOVSS       X0, (DX)
	MOVL         $0x3f800000, AX // 1
	VMOVD        AX, X1
	VDIVSS       X0, X1, X0
	VBROADCASTSS X0, Y0

	VPXOR Y1, Y1, Y1 // lost
	VPXOR Y2, Y2, Y2 // sum
	VPXOR Y3, Y3, Y3 // sizes

eight:
	VMULPS       (SI), Y0, Y4
	VCVTPS2DQ    Y4, Y5
	VCVTDQ2PS    Y5, Y6
	VSUBPS       Y6, Y4, Y4
	VMULPS       Y4, Y4, Y4
	VADDPS       Y4, Y1, Y1
	VPADDD       Y5, Y2, Y2
	VPABSD       Y5, Y6
	VPADDD       Y6, Y3, Y3
	VEXTRACTI128 $1, Y5, X6
	VPACKSSDW    X6, X5, X5
	VPACKSSWB    X5, X5, X5
	VMOVQ        X5, (DI)
	ADDQ         $32, SI
	ADDQ         $8, DI
	SUBQ         $8, CX
	JNZ          eight

	VEXTRACTF128 $1, Y1, X4
	VADDPS       X4, X1, X1
	VHADDPS      X1, X1, X1
	VHADDPS      X1, X1, X1
	VMOVSS       X1, 4(DX)
	VPHADDD      Y3, Y2, Y2
	VEXTRACTI128 $1, Y2, X3
	VPADDD       X3, X2, X2
	VPHADDD      X2, X2, X2
	VMOVQ        X2, 8(DX)
	VZEROUPPER
	RET

// ROUGH_BEGIN readies both kernels for rough vectors: R9 is what is fetched ahead, and X9 to X13 are the
// terms.
#define ROUGH_BEGIN \
	LEAQ         (AX)(AX*2), BX \
	LEAQ         2048(R8), R9   \
	VBROADCASTSS (R12), X9      \
	VBROADCASTSS 4(R12), X10    \
	VBROADCASTSS 8(R12), X11    \
	VBROADCASTSS 12(R12), X12   \
	VBROADCASTSS 16(R12), X13

// ROUGH_FOUR makes four distances of the sums in X0, and goes on to the next four vectors. Beside NaN the
// least stays as it was.
#define ROUGH_FOUR \
	VCVTDQ2PS X0, X0         \
	VADDPS    X9, X0, X0     \
	VMULPS    X10, X0, X0    \
	VMULPS    (R10), X0, X0  \
	VADDPS    (R11), X11, X1 \
	VMULPS    X12, X1, X1    \
	VSUBPS    X0, X1, X0     \
	VMOVUPS   X0, (DI)       \
	VMINPS    X13, X0, X13   \
	ADDQ      $16, DI        \
	ADDQ      $16, R10       \
	ADDQ      $16, R11       \
	ADDQ      BX, R8

// ROUGH_END stores the least distance.
#define ROUGH_END \
	VMOVHLPS  X13, X13, X0 \
	VMINPS    X0, X13, X13 \
	VMOVSHDUP X13, X0      \
	VMINSS    X0, X13, X13 \
	VMOVSS    X13, 16(R12) \
	VZEROUPPER

// func rough4AVX2(dst *float32, q, rough *int8, n, fours int, scales, norms *float32, t *roughTerms)
TEXT ·rough4AVX2(SB), NOSPLIT, $0-64
	MOVQ dst+0(FP), DI
	MOVQ rough+16(FP), R8
	MOVQ n+24(FP), AX
	MOVQ fours+32(FP), DX
	MOVQ scales+40(FP), R10
	MOVQ norms+48(FP), R11
	MOVQ t+56(FP), R12
	ROUGH_BEGIN

four:
	VPXOR Y0, Y0, Y0
	VPXOR Y1, Y1, Y1
	VPXOR Y2, Y2, Y2
	VPXOR Y3, Y3, Y3
	MOVQ  q+8(FP), SI
	MOVQ  AX, CX

by16:
	PREFETCHT0 (R9)

	VPMOVSXBW (SI), Y8
	VPMOVSXBW (R8), Y4
	VPMOVSXBW (R8)(AX*1), Y5
	VPMOVSXBW (R8)(AX*2), Y6
	VPMOVSXBW (R8)(BX*1), Y7
	VPMADDWD  Y8, Y4, Y4
	VPMADDWD  Y8, Y5, Y5
	VPMADDWD  Y8, Y6, Y6
	VPMADDWD  Y8, Y7, Y7
	VPADDD    Y4, Y0, Y0
	VPADDD    Y5, Y1, Y1
	VPADDD    Y6, Y2, Y2
	VPADDD    Y7, Y3, Y3
	ADDQ      $16, SI
	ADDQ      $16, R8
	ADDQ      $64, R9
	SUBQ      $16, CX
	JNZ       by16

	VPHADDD      Y1, Y0, Y0
	VPHADDD      Y3, Y2, Y2
	VPHADDD      Y2, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPADDD       X1, X0, X0
	ROUGH_FOUR
	DECQ         DX
	JNZ          four

	ROUGH_END
	RET

// func rough4VNNI(dst *float32, q, rough *int8, n, fours int, scales, norms *float32, t *roughTerms)
TEXT ·rough4VNNI(SB), NOSPLIT, $0-64
	MOVQ dst+0(FP), DI
	MOVQ rough+16(FP), R8
	MOVQ n+24(FP), AX
	MOVQ fours+32(FP), DX
	MOVQ scales+40(FP), R10
	MOVQ norms+48(FP), R11
	MOVQ t+56(FP), R12
	ROUGH_BEGIN

	// One factor has to be without a sign: 128 is added to the vectors, and 128 sums of q are taken off.
	MOVL         $128, CX
	VPBROADCASTB CX, Z16
	VPBROADCASTD 20(R12), X14
	VPSLLD       $7, X14, X14

four:
	VPXOR Y0, Y0, Y0
	VPXOR Y1, Y1, Y1
	VPXOR Y2, Y2, Y2
	VPXOR Y3, Y3, Y3
	MOVQ  q+8(FP), SI
	MOVQ  AX, CX

by64:
	PREFETCHT0 (R9)
	PREFETCHT0 64(R9)
	PREFETCHT0 128(R9)
	PREFETCHT0 192(R9)

	VMOVDQU64 (SI), Z8
	VPXORD    (R8), Z16, Z4
	VPXORD    (R8)(AX*1), Z16, Z5
	VPXORD    (R8)(AX*2), Z16, Z6
	VPXORD    (R8)(BX*1), Z16, Z7
	VPDPBUSD  Z8, Z4, Z0
	VPDPBUSD  Z8, Z5, Z1
	VPDPBUSD  Z8, Z6, Z2
	VPDPBUSD  Z8, Z7, Z3
	ADDQ      $64, SI
	ADDQ      $64, R8
	ADDQ      $256, R9
	SUBQ      $64, CX
	JNZ       by64

	VPUNPCKLDQ    Z1, Z0, Z4
	VPUNPCKHDQ    Z1, Z0, Z0
	VPUNPCKLDQ    Z3, Z2, Z5
	VPUNPCKHDQ    Z3, Z2, Z2
	VPADDD        Z4, Z0, Z0
	VPADDD        Z5, Z2, Z2
	VPUNPCKLQDQ   Z2, Z0, Z4
	VPUNPCKHQDQ   Z2, Z0, Z0
	VPADDD        Z4, Z0, Z0
	VEXTRACTI64X4 $1, Z0, Y1
	VPADDD        Y1, Y0, Y0
	VEXTRACTI128  $1, Y0, X1
	VPADDD        X1, X0, X0
	VPSUBD        X14, X0, X0
	ROUGH_FOUR
	DECQ          DX
	JNZ           four

	ROUGH_END
	RET

DATA places<>+0(SB)/8, $0x0706050403020100
DATA places<>+8(SB)/8, $0x0f0e0d0c0b0a0908
GLOBL places<>(SB), RODATA|NOPTR, $16

// func withinAVX512(dst *int32, x *float32, sixteens int, limit float32) int
TEXT ·withinAVX512(SB), NOSPLIT, $0-40
	MOVQ         dst+0(FP), DI
	MOVQ         x+8(FP), SI
	MOVQ         sixteens+16(FP), CX
	VBROADCASTSS limit+24(FP), Z0
	VPMOVZXBD    places<>(SB), Z1
	MOVL         $16, AX
	VPBROADCASTD AX, Z2
	XORQ         AX, AX

sixteen:
	VCMPPS        $0x15, (SI), Z0, K1 // the limit is not less
	VPCOMPRESSD.Z Z1, K1, Z3
	VMOVDQU32     Z3, (DI)(AX*4)      // no further than x is read
	KMOVW         K1, BX
	POPCNTL       BX, BX
	ADDQ          BX, AX
	VPADDD        Z2, Z1, Z1
	ADDQ          $64, SI
	DECQ          CX
	JNZ           sixteen
	MOVQ          AX, ret+32(FP)
	VZEROUPPER
	RET

// func hadamardAVX2(x *float32, n int, scale float32)
TEXT ·hadamardAVX2(SB), NOSPLIT, $0-20
	MOVQ x+0(FP), SI
	MOVQ n+8(FP), CX
	LEAQ (SI)(CX*4), DX // the end
	MOVQ SI, DI

	// The first three stages, inside of a register: sums to the lower of two, differences to the upper.
eight:
	VMOVUPS    (DI), Y0
	VPERMILPS  $0xb1, Y0, Y1
	VADDPS     Y1, Y0, Y2
	VSUBPS     Y0, Y1, Y3
	VBLENDPS   $0xaa, Y3, Y2, Y0
	VPERMILPS  $0x4e, Y0, Y1
	VADDPS     Y1, Y0, Y2
	VSUBPS     Y0, Y1, Y3
	VBLENDPS   $0xcc, Y3, Y2, Y0
	VPERM2F128 $1, Y0, Y0, Y1
	VADDPS     Y1, Y0, Y2
	VSUBPS     Y0, Y1, Y3
	VBLENDPS   $0xf0, Y3, Y2, Y0
	VMOVUPS    Y0, (DI)
	ADDQ       $32, DI
	CMPQ       DI, DX
	JCS        eight

	MOVQ $32, AX // bytes between the two of a pair
	SHLQ $2, CX

stage:
	CMPQ AX, CX
	JGE  scaling
	MOVQ SI, DI

block:
	LEAQ (DI)(AX*1), BX

pair:
	VMOVUPS (DI), Y0
	VMOVUPS (DI)(AX*1), Y1
	VADDPS  Y1, Y0, Y2
	VSUBPS  Y1, Y0, Y3
	VMOVUPS Y2, (DI)
	VMOVUPS Y3, (DI)(AX*1)
	ADDQ    $32, DI
	CMPQ    DI, BX
	JCS     pair
	ADDQ    AX, DI
	CMPQ    DI, DX
	JCS     block
	SHLQ    $1, AX
	JMP     stage

scaling:
	VBROADCASTSS scale+16(FP), Y1

scaled:
	VMULPS  (SI), Y1, Y0
	VMOVUPS Y0, (SI)
	ADDQ    $32, SI
	CMPQ    SI, DX
	JCS     scaled
	VZEROUPPER
	RET
