// SPDX-License-Identifier: MIT
// sigsetjmp and siglongjmp.
#include <ww_fork.h>

#include "layer.h"

// The exception that longjmp throws, which libc uses but does not define.
__asm__(".tagtype __c_longjmp i32\n.globl __c_longjmp\n__c_longjmp:");

struct ww_fork ww_fork;

struct __jmp_buf_tag *ww_save_signal_mask(sigjmp_buf buffer, int save) {
    buffer->__fl = save;
    memcpy(buffer->__ss, &ww_signals.blocked, sizeof(sigset_t));
    return buffer;
}

void siglongjmp(sigjmp_buf buffer, int value) {
    if (buffer->__fl) {
        memcpy(&ww_signals.blocked, buffer->__ss, sizeof(sigset_t));
        if (ww_signals.pending)
            ww_signal_flag = 1;
    }
    char *frame = (char *)buffer->__jb[0]; // setjmp identifies a call by an address in its frame
    if (ww_fork.inherited_stack && frame >= ww_fork.inherited_stack) {
        ww_fork.lost_target = buffer;
        buffer = ww_fork.lost_jump;
    }
    longjmp(buffer, value);
}
