// SPDX-License-Identifier: MIT
// fork(), which include/ww_fork.h explains. Only programs that fork link this file.
#include <ww_fork.h>

#include "layer.h"

__asm__(".globaltype __stack_pointer, i32");

static char *parent_stack; // everything above it is copied
static char *frame_end;    // of the function that is being called again

static inline char *stack_pointer(void) {
    char *pointer;
    __asm__ volatile("global.get __stack_pointer\nlocal.set %0" : "=r"(pointer));
    return pointer;
}

pid_t fork(void) {
    if (ww_fork.resuming) {
        ww_fork.resuming = false;
        return 0;
    }
    int pid;
    ww_publish_actions();
    parent_stack = stack_pointer();
    // The memory holds the stack, the data and the heap in this order, so the parts in use are adjacent.
    return posix_result(host_proc_fork(parent_stack, ww_heap_end(), &pid)) ?: pid;
}

void ww_restore_frame(char *frame) { memcpy(frame, ww_fork.frame, frame_end - frame); }

int ww_resume(void) {
    ww_fork.resuming = true;
    frame_end = stack_pointer();
    return ww_fork.again();
}

__attribute__((noinline)) static void run_child(void) {
    ww_fork.inherited_stack = parent_stack;
    ww_signals.pending = 0;
    ww_children_cpu_ns = 0;
    host_proc_start(&ww_signal_flag, &ww_process);
    exit(ww_child_main());
}

// This function must have no frame, which would overwrite the parent's.
__attribute__((export_name("ww_child"))) void ww_child(void) {
    __asm__ volatile("local.get %0\nglobal.set __stack_pointer" : : "r"(parent_stack) : "memory");
    run_child();
}
