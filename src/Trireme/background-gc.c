// Keeps full garbage collections in the background on .NET 10's NativeAOT runtime. The linker routes two of the
// runtime's calls through here. Both bugs are fixed in later versions: see docs/decisions/garbage-collection.md.
#include <stdbool.h>
#include <unistd.h>

#define SUSPEND "_ZN11ThreadStore17SuspendAllThreadsEb"
#define CREATE_THREAD "_ZN15GCToEEInterface12CreateThreadEPFvPvES0_bPKc"

typedef void ThreadStart(void *argument);

extern int g_fSuspensionPending;
extern void *background_thread __asm__("_ZN3WKS7gc_heap10bgc_threadE");
ThreadStart background_start __asm__("_ZN3WKS7gc_heap15bgc_thread_stubEPv");

void runtime_suspend(void *, bool) __asm__("__real_" SUSPEND);
void suspend(void *, bool) __asm__("__wrap_" SUSPEND);
bool runtime_create_thread(ThreadStart *, void *, bool, const char *) __asm__("__real_" CREATE_THREAD);
bool create_thread(ThreadStart *, void *, bool, const char *) __asm__("__wrap_" CREATE_THREAD);

// The background collector yields only while this counter is positive, and the runtime never raises it.
void suspend(void *threads, bool wait_for_gc)
{
    __atomic_add_fetch(&g_fSuspensionPending, 1, __ATOMIC_SEQ_CST);
    runtime_suspend(threads, wait_for_gc);
    __atomic_sub_fetch(&g_fSuspensionPending, 1, __ATOMIC_SEQ_CST);
}

// A collection blocks unless its new thread has already registered. After 200 ms that is the better choice.
bool create_thread(ThreadStart *start, void *argument, bool is_suspendable, const char *name)
{
    bool created = runtime_create_thread(start, argument, is_suspendable, name);
    if (created && start == background_start)
    {
        for (int waited = 0; waited < 200 && !__atomic_load_n(&background_thread, __ATOMIC_ACQUIRE); waited++)
        {
            usleep(1000);
        }
    }

    return created;
}
