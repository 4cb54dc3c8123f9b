/* Fuzzes custom seccomp profiles. Checks that any input is compiled or rejected, and that compiled
 * filters fit the kernel's limit. */
#include "src/node/runtime/seccomp/localhost_profile.h"

#include <stdlib.h>

#include "src/node/runtime/seccomp/default_profile.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct buf program = BUF_INIT;
    struct error error = ERROR_INIT;
    int result = seccomp_localhost_compile((struct bytes){data, size_bytes}, 0, &program, &error);
    if (result == 0 && (program.size_bytes == 0 || program.size_bytes > SECCOMP_BPF_BYTES_MAX))
        abort();
    if (result < 0 && error.code == ERROR_NONE)
        abort();
    buf_fini(&program);
    return 0;
}
