// What the kernels for AVX-512 and for AVX2 have in common: each ends with eight lanes.

// extremes leaves the least of Y0 in X0 and the greatest of Y1 in X1.
#define extremes \
	VEXTRACTF128 $1, Y0, X2    \
	VEXTRACTF128 $1, Y1, X3    \
	VMINPS       X2, X0, X0    \
	VMAXPS       X3, X1, X1    \
	VPERMILPS    $0x4E, X0, X2 \
	VPERMILPS    $0x4E, X1, X3 \
	VMINPS       X2, X0, X0    \
	VMAXPS       X3, X1, X1    \
	VPERMILPS    $0xB1, X0, X2 \
	VPERMILPS    $0xB1, X1, X3 \
	VMINPS       X2, X0, X0    \
	VMAXPS       X3, X1, X1

// weights spreads those at R10 over Y8 to Y13.
#define weights \
	VBROADCASTSS 0(R10), Y8   \
	VBROADCASTSS 4(R10), Y9   \
	VBROADCASTSS 8(R10), Y10  \
	VBROADCASTSS 12(R10), Y11 \
	VBROADCASTSS 16(R10), Y12 \
	VBROADCASTSS 20(R10), Y13

// weigh makes the bounds of a group, at DI, of its sums in Y4 and its factors at DX, and goes on to
// the next. The order of the operations is that of boundsPlain.
#define weigh \
	VMULPS  Y11, Y4, Y4     \
	VMULPS  64(DX), Y10, Y5 \
	VADDPS  Y5, Y4, Y4      \
	VSUBPS  Y12, Y4, Y4     \
	VMULPS  32(DX), Y4, Y4  \
	VMULPS  (DX), Y8, Y5    \
	VADDPS  Y9, Y5, Y5      \
	VSUBPS  Y4, Y5, Y5      \
	VMULPS  96(DX), Y13, Y4 \
	VSUBPS  Y4, Y5, Y5      \
	VMOVUPS Y5, (DI)        \
	ADDQ    $128, DX        \
	ADDQ    $32, DI

DATA half<>+0(SB)/4, $0.5
GLOBL half<>(SB), RODATA|NOPTR, $4
