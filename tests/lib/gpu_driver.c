/* Stands in for libcuda and libnvidia-ml in tests/release/gpu. GPU 0 is whole, and GPU 1 has two
 * MIG slices. A device's handle is 1 + its index, or SLICE + its index for a slice. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

#define SLICE                3
#define CUDA_ERROR_NO_DEVICE 100
#define CUDA_ERROR_MISMATCH  803
#define NVML_ERROR_NOT_FOUND 6

/* Defines a function that returns one value through `ret`. */
#define GETTER(name, value, ...)                                                                   \
    int name(__VA_ARGS__)                                                                          \
    {                                                                                              \
        *ret = (value);                                                                            \
        return 0;                                                                                  \
    }
#define STRING_GETTER(name, value, ...)                                                            \
    int name(__VA_ARGS__)                                                                          \
    {                                                                                              \
        snprintf(ret, size, "%s", (value));                                                        \
        return 0;                                                                                  \
    }
#define NOTHING(name)                                                                              \
    int name(void)                                                                                 \
    {                                                                                              \
        return 0;                                                                                  \
    }

/* ---- CUDA */

int cuInit(unsigned flags)
{
    if (strcmp(VERSION, KERNEL_VERSION) != 0)
        return CUDA_ERROR_MISMATCH;
    return access("/dev/nvidia-uvm", F_OK) == 0 ? 0 : CUDA_ERROR_NO_DEVICE;
}

int cuLaunchKernel(void *function, unsigned grid_x, unsigned grid_y, unsigned grid_z,
                   unsigned threads, unsigned block_y, unsigned block_z, unsigned shared,
                   void *stream, uint32_t ***parameters)
{
    for (uint32_t i = 0; i < threads; i++)
        (*parameters[0])[i] = i * i;
    return 0;
}

int cuMemcpyDtoH_v2(void *to, const void *from, size_t size)
{
    memcpy(to, from, size);
    return 0;
}

/* clang-format off */
GETTER(cuDriverGetVersion, 13000, int *ret)
GETTER(cuGetErrorName, "CUDA_ERROR", int code, const char **ret)
GETTER(cuDeviceGetCount, !access("/dev/nvidia0", F_OK) + !access("/dev/nvidia1", F_OK), int *ret)
GETTER(cuDeviceGet, 0, int *ret)
STRING_GETTER(cuDeviceGetName, "Simulated", char *ret, unsigned size)
GETTER(cuDeviceTotalMem_v2, (size_t)80 << 30, size_t *ret)
GETTER(cuDevicePrimaryCtxRetain, 1, uintptr_t *ret)
GETTER(cuModuleLoadData, 1, uintptr_t *ret)
GETTER(cuModuleGetFunction, 1, uintptr_t *ret)
GETTER(cuMemAlloc_v2, malloc(size), void **ret, size_t size)
NOTHING(cuCtxSetCurrent)
NOTHING(cuCtxSynchronize)

/* ---- NVML, as far as NVIDIA's CDI generator uses it */

static const char *const uuids[] = {"", "GPU-3b", "GPU-4c", "MIG-a", "MIG-b"};

NOTHING(nvmlInit)
NOTHING(nvmlShutdown)
STRING_GETTER(nvmlSystemGetDriverVersion, VERSION, char *ret, unsigned size)
GETTER(nvmlDeviceGetCount, 2, unsigned *ret)
GETTER(nvmlDeviceGetHandleByIndex, index + 1, unsigned index, uintptr_t *ret)
STRING_GETTER(nvmlDeviceGetName, "NVIDIA A100", uintptr_t device, char *ret, unsigned size)
STRING_GETTER(nvmlDeviceGetUUID, uuids[device], uintptr_t device, char *ret, unsigned size)
GETTER(nvmlDeviceGetIndex, (unsigned)device - (device < SLICE ? 1 : SLICE), uintptr_t device, unsigned *ret)
GETTER(nvmlDeviceGetMinorNumber, (unsigned)device - 1, uintptr_t device, unsigned *ret)
GETTER(nvmlDeviceGetMigMode, device == 2, uintptr_t device, unsigned *ret)
GETTER(nvmlDeviceIsMigDeviceHandle, device >= SLICE, uintptr_t device, unsigned *ret)
GETTER(nvmlDeviceGetMaxMigDeviceCount, device == 2 ? 2 : 0, uintptr_t device, unsigned *ret)
GETTER(nvmlDeviceGetMigDeviceHandleByIndex, SLICE + index, uintptr_t device, unsigned index, uintptr_t *ret)
GETTER(nvmlDeviceGetDeviceHandleFromMigDeviceHandle, 2, uintptr_t device, uintptr_t *ret)
GETTER(nvmlDeviceGetGpuInstanceId, (unsigned)device, uintptr_t device, unsigned *ret)
GETTER(nvmlDeviceGetComputeInstanceId, 0, uintptr_t device, unsigned *ret)
GETTER(nvmlDeviceGetMemoryInfo, UINT64_C(80) << 30, uintptr_t device, uint64_t *ret)
NOTHING(nvmlDeviceGetAttributes)
NOTHING(nvmlDeviceGetGpuInstanceById)
NOTHING(nvmlDeviceGetGpuInstanceProfileInfo)
NOTHING(nvmlGpuInstanceGetInfo)
NOTHING(nvmlGpuInstanceGetComputeInstanceById)
NOTHING(nvmlGpuInstanceGetComputeInstanceProfileInfo)
NOTHING(nvmlComputeInstanceGetInfo)
/* clang-format on */

int nvmlDeviceGetHandleByUUID(const char *uuid, uintptr_t *ret)
{
    for (*ret = 1; *ret < sizeof(uuids) / sizeof(uuids[0]); (*ret)++)
        if (strcmp(uuids[*ret], uuid) == 0)
            return 0;
    return NVML_ERROR_NOT_FOUND;
}

/* nvmlPciInfo_t has the address at its start, and again after five integers. */
int nvmlDeviceGetPciInfo(uintptr_t device, char *info)
{
    snprintf(info + 16 + 5 * 4, 32, "00000000:%s:00.0", uuids[device] + strlen("GPU-"));
    return 0;
}
