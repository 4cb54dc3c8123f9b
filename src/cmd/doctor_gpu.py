"""The part of `shoal doctor --gpu` that runs in a container. Needs only the standard library of Python 3.6."""
import ctypes
import glob
import resource
import subprocess
import sys

THREADS = 256
# Each thread stores the square of its index. The driver compiles this for the card.
KERNEL = b"""
.version 6.0
.target sm_52
.address_size 64
.visible .entry square(.param .u64 output)
{
    .reg .b32 %r<3>;
    .reg .b64 %rd<5>;
    ld.param.u64 %rd1, [output];
    cvta.to.global.u64 %rd2, %rd1;
    mov.u32 %r1, %tid.x;
    mul.lo.s32 %r2, %r1, %r1;
    mul.wide.u32 %rd3, %r1, 4;
    add.s64 %rd4, %rd2, %rd3;
    st.global.u32 [%rd4], %r2;
    ret;
}
"""
cuda = None


def call(name, *arguments):
    code = getattr(cuda, name)(*arguments)
    if code != 0:
        text = ctypes.c_char_p(b"an unknown error")
        cuda.cuGetErrorName(code, ctypes.byref(text))
        raise RuntimeError(f"{name} returned {code}, {(text.value or b'').decode()}")


def create(name, kind, *arguments):
    """Calls a function that returns its result through its first argument."""
    result = kind()
    call(name, ctypes.byref(result), *arguments)
    return result


def check_files():
    return " ".join(sorted(glob.glob("/dev/nvidia*"))) or "none"


def check_locked_memory():
    limit = resource.getrlimit(resource.RLIMIT_MEMLOCK)[0]
    with open("/proc/self/status") as status:
        capabilities = int(next(line for line in status if line.startswith("CapEff:")).split()[1], 16)
    if limit != resource.RLIM_INFINITY and not capabilities >> 14 & 1:  # CAP_IPC_LOCK
        raise RuntimeError(f"locked memory is limited to {limit >> 10} KiB, which RDMA may exceed")
    return "unlimited"


def check_cache():
    with open("/etc/ld.so.cache", "rb") as cache:
        if b"libcuda.so.1\0" not in cache.read():
            raise RuntimeError("the linker cache does not list libcuda.so.1, which Triton needs")
    return "lists libcuda.so.1"


def check_smi():
    run = subprocess.run(["nvidia-smi", "-L"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60)
    output = " ".join(run.stdout.decode(errors="replace").split())
    if run.returncode != 0:
        raise RuntimeError(output)
    return output


def check_library():
    global cuda
    cuda = ctypes.CDLL("libcuda.so.1")
    with open("/proc/self/maps") as maps:
        path = next((line.split()[-1] for line in maps if "/libcuda.so" in line), "libcuda.so.1")
    version = create("cuDriverGetVersion", ctypes.c_int).value
    return f"{path}, for CUDA {version // 1000}.{version % 1000 // 10}"


def check_device():
    call("cuInit", 0)
    count = create("cuDeviceGetCount", ctypes.c_int).value
    if count != 1:
        raise RuntimeError(f"the container has requested 1 GPU, but sees {count}")
    device = create("cuDeviceGet", ctypes.c_int, 0)
    name = ctypes.create_string_buffer(256)
    call("cuDeviceGetName", name, len(name), device)
    call("cuCtxSetCurrent", create("cuDevicePrimaryCtxRetain", ctypes.c_void_p, device))
    return f"{name.value.decode()}, {create('cuDeviceTotalMem_v2', ctypes.c_size_t, device).value >> 20} MiB"


def check_kernel():
    squares = (ctypes.c_uint32 * THREADS)()
    size = ctypes.c_size_t(ctypes.sizeof(squares))
    module = create("cuModuleLoadData", ctypes.c_void_p, KERNEL)
    function = create("cuModuleGetFunction", ctypes.c_void_p, module, b"square")
    memory = create("cuMemAlloc_v2", ctypes.c_uint64, size)
    parameters = (ctypes.c_void_p * 1)(ctypes.addressof(memory))
    call("cuLaunchKernel", function, 1, 1, 1, THREADS, 1, 1, 0, None, parameters, None)
    call("cuCtxSynchronize")
    call("cuMemcpyDtoH_v2", squares, memory, size)
    if list(squares) != [index * index for index in range(THREADS)]:
        raise RuntimeError("the kernel ran, but its results are wrong")
    return f"compiled a kernel, and {THREADS} threads returned the right results"


# A FAIL ends the checks, because the later ones depend on it.
for name, check, failure in [("files", check_files, "warn"), ("memlock", check_locked_memory, "warn"),
                             ("cache", check_cache, "warn"), ("smi", check_smi, "warn"),
                             ("libcuda", check_library, "FAIL"), ("device", check_device, "FAIL"),
                             ("compute", check_kernel, "FAIL")]:
    try:
        status, text = "ok", check()
    except Exception as error:
        status, text = failure, error
    print(f"{status:6} {name:8} {text}", flush=True)
    if status == "FAIL":
        sys.exit(1)
