# The test guest of "kilonova cluster verify", for x86 with a BIOS. "go generate" assembles it.
#
# It prints these lines on its serial port, with numbers in hexadecimal:
#
#   start N    the count that it found on its disk
#   writes N   the writes that it completed in 36 timer ticks. The BIOS has no flush, so QEMU syncs each.
#   cached N   the same in 9 ticks with the write cache on, if it has a legacy virtio disk
#   mtu N      if it has a legacy virtio NIC
#   count N    once a second, after it has written that count to its disk
#   lost N     its disk had another count, or failed
#   small N    it has received a small frame from guest N for the first time
#   large N    the same for a frame of its full MTU
#
# Guests of one run share the first four bytes of their MAC addresses, and the last two are their number.
# Each broadcasts one frame of either size a second.

	.code16
	.intel_syntax noprefix

	.set TICKS, 0x46c	# the BIOS's counter, at 18.2 Hz
	.set SECTOR, 0x8800	# the buffer of the disk
	.set SEEN, 0x9000	# one byte for each size and sender
	.set RINGS, 0x1000	# the segment of both queues, in fs
	.set SEND_RING, 0x8000
	.set RECEIVED, 0x2000	# the segment of the first of 16 buffers
	.set BUFFER, 0x2800	# their size
	.set SENT, 0x5000	# the segment of the frame that is sent
	.set HEADER, 10		# of virtio, before each frame
	.set ETHERTYPE, 0xb688	# 0x88b6, for local experiments. Hosts drop 0x88b5, which they use themselves.

	cli
	xor ax, ax
	mov ds, ax
	mov ss, ax
	mov sp, 0x7c00
	sti
	cld
	mov [drive], dl
	mov ah, 0x42
	mov si, offset program
	int 0x13
	ljmp 0, offset main

program: .word 16, 3, 0x7e00, 0
	.quad 1
record:	.word 16, 1, SECTOR, 0
	.quad 8
drive:	.byte 0
count:	.long 0
port:	.word 0			# of the NIC; 0 if there is none
entries: .word 0		# of the receive queue
avail:	.word 0, 0		# the offsets of each queue's rings
used:	.word 0, 0
taken:	.word 0			# the frames received so far
mac:	.space 6

start_text:  .asciz "\nstart "
writes_text: .asciz "writes "
cached_text: .asciz "cached "
mtu_text:    .asciz "mtu "
count_text:  .asciz "count "
lost_text:   .asciz "lost "
small_text:  .asciz "small "
large_text:  .asciz "large "

# say prints the text at si, the number in eax, and a newline.
say:	pushad
	mov ebx, eax
1:	lodsb
	test al, al
	jz 2f
	call put
	jmp 1b
2:	mov cx, 8
3:	rol ebx, 4
	mov al, bl
	and al, 15
	add al, '0'
	cmp al, '9'
	jbe 4f
	add al, 'a'-'9'-1
4:	call put
	loop 3b
	mov al, 10
	call put
	popad
	ret

put:	push ax
	mov dx, 0x3fd
1:	in al, dx
	test al, 0x20
	jz 1b
	pop ax
	mov dx, 0x3f8
	out dx, al
	ret

# load and store transfer the record. A failure counts as a lost write.
load:	mov ax, 0x4200
	jmp 1f
store:	mov ax, 0x4300
1:	mov word ptr [record+2], 1
	mov si, offset record
	mov dl, [drive]
	int 0x13
	jc lost
	ret
lost:	mov eax, [SECTOR]
	mov si, offset lost_text
	jmp say

# zero clears the 32 KiB of the segment in ax.
zero:	mov es, ax
	xor di, di
	xor ax, ax
	mov cx, 0x4000
	rep stosw
	ret

	.org 510
	.word 0xaa55

main:	mov ax, SECTOR>>4
	call zero
	call load
	mov eax, [SECTOR]
	mov [count], eax
	mov si, offset start_text
	call say

	call store		# The first write allocates.
	mov di, 36
	mov si, offset writes_text
	call measure
	call cached
	call find_nic

second:	call load
	mov eax, [count]
	cmp eax, [SECTOR]
	je 1f
	call lost
1:	inc dword ptr [count]
	mov eax, [count]
	mov [SECTOR], eax
	call store
	mov eax, [count]
	mov si, offset count_text
	call say
	call send
	mov cx, 18
2:	push cx
	hlt
	call receive
	pop cx
	loop 2b
	jmp second

# measure counts the writes of di ticks, and prints that after the text at si.
measure: push si
	hlt
	xor ebp, ebp
	push word ptr [TICKS]
1:	call store
	inc ebp
	pop bx
	push bx
	mov ax, [TICKS]
	sub ax, bx
	cmp ax, di
	jb 1b
	pop bx
	pop si
	mov eax, ebp
	jmp say

# cached measures with the write cache of the first virtio disk (virtio 1.1, section 5.2.5).
cached:	mov ax, 0xb102
	mov cx, 0x1001
	mov dx, 0x1af4
	xor si, si
	int 0x1a
	jc 1f
	mov ax, 0xb109
	mov di, 0x10
	int 0x1a
	and cl, 0xfc
	mov dx, cx
	add dx, 20+32		# the field "writeback"
	push dx
	mov al, 1
	out dx, al
	in al, dx
	cmp al, 1
	jne 2f
	mov di, 9
	mov si, offset cached_text
	call measure
2:	pop dx
	xor al, al
	out dx, al
1:	ret

# find_nic sets up the first virtio NIC through its legacy interface (virtio 1.1, section 4.1.4.8).
find_nic:
	mov ax, 0xb102
	mov cx, 0x1000
	mov dx, 0x1af4
	xor si, si
	int 0x1a
	jnc 1f
	ret
1:	mov ax, 0xb10c		# Enable its ports and DMA, and disable its interrupt.
	mov di, 4
	mov cx, 0x405
	int 0x1a
	mov ax, 0xb109
	mov di, 0x10
	int 0x1a
	and cl, 0xfc
	mov [port], cx
	xor al, al
	call status
	mov al, 3
	call status

	mov ax, RINGS
	mov fs, ax
	call zero
	mov ax, RINGS+(SEND_RING>>4)
	call zero
	mov ax, SENT
	call zero
	xor di, di		# Build the frame.
	mov dx, [port]
	add dx, 20
2:	in al, dx
	mov [mac+di], al
	mov es:[HEADER+6+di], al
	mov byte ptr es:[HEADER+di], 0xff
	inc dx
	inc di
	cmp di, 6
	jb 2b
	mov word ptr es:[HEADER+12], ETHERTYPE

	mov dx, [port]
	in eax, dx
	test al, 8		# VIRTIO_NET_F_MTU
	mov eax, 1500
	jz 3f
	add dx, 30
	in ax, dx
	cmp ax, BUFFER-HEADER-18
	jbe 3f
	mov ax, BUFFER-HEADER-18
3:	mov si, offset mtu_text
	call say
	add ax, HEADER+14
	mov dword ptr fs:[SEND_RING], SENT<<4
	mov word ptr fs:[SEND_RING+8], HEADER+60
	mov dword ptr fs:[SEND_RING+16], SENT<<4
	mov fs:[SEND_RING+24], ax
	xor di, di
	mov eax, RECEIVED<<4
4:	mov fs:[di], eax
	mov word ptr fs:[di+8], BUFFER
	mov word ptr fs:[di+12], 2	# The device writes to it.
	add eax, BUFFER
	add di, 16
	cmp di, 16*16
	jb 4b

	mov bx, 2
	mov di, SEND_RING
	mov bp, 1
	call queue
	xor bx, bx
	xor di, di
	mov bp, 15
	call queue
	mov di, [avail]
	mov word ptr fs:[di+2], 16
	mov al, 7
status:	mov dx, [port]
	add dx, 18
	out dx, al
	ret

# queue sets up queue bx/2 at offset di. Its ring names the descriptors 0 to bp in turn.
queue:	mov dx, [port]
	add dx, 14
	mov ax, bx
	shr ax, 1
	out dx, ax
	sub dx, 2
	in ax, dx
	mov [entries], ax
	mov cx, ax
	shl ax, 4
	add ax, di
	mov [avail+bx], ax
	lea eax, [edi+(RINGS<<4)]
	and eax, 0x1f000
	push eax
	mov di, [avail+bx]
	add di, 4
	xor ax, ax
1:	and ax, bp
	mov fs:[di], ax
	add di, 2
	inc ax
	loop 1b
	add di, 2+0xfff
	and di, 0xf000
	mov [used+bx], di
	pop eax
	shr eax, 12
	sub dx, 4
	out dx, eax
	ret

# send broadcasts both frames, unless the last ones are still waiting.
send:	cmp word ptr [port], 0
	je 1f
	mov di, [avail+2]
	mov si, [used+2]
	mov ax, fs:[di+2]
	cmp ax, fs:[si+2]
	jne 1f
	add word ptr fs:[di+2], 2
	mov ax, 1
	call notify
1:	ret

notify:	mov dx, [port]
	add dx, 16
	out dx, ax
	ret

# receive looks at the frames that have arrived, and returns their buffers.
receive:
	cmp word ptr [port], 0
	jne 1f
	ret
1:	mov si, [used]
	mov bx, [taken]
	cmp bx, fs:[si+2]
	jne 2f
	xor ax, ax
	jmp notify
2:	mov ax, bx
	and ax, 15
	imul ax, BUFFER>>4
	add ax, RECEIVED
	mov es, ax
	cmp word ptr es:[HEADER+12], ETHERTYPE
	jne 4f
	mov eax, [mac]
	cmp eax, es:[HEADER+6]
	jne 4f
	mov ax, [entries]
	dec ax
	and bx, ax
	shl bx, 3
	mov cx, fs:[bx+si+8]
	movzx eax, word ptr es:[HEADER+10]
	xchg al, ah
	and ax, 0xfff
	mov bx, ax
	mov si, offset small_text
	cmp cx, HEADER+64
	jbe 3f
	mov si, offset large_text
	add bx, 0x1000
3:	cmp byte ptr [SEEN+bx], 0
	jne 4f
	inc byte ptr [SEEN+bx]
	call say
4:	inc word ptr [taken]
	mov di, [avail]
	inc word ptr fs:[di+2]
	jmp 1b

	.org 2048
