/* Tells pods that a reboot has ended from those that the shim has killed. */
#ifndef SHOAL_RUNTIME_REBOOT_H
#define SHOAL_RUNTIME_REBOOT_H

struct runtime;

/* Returns true if no shim had run since the host booted when the runtime was opened. */
bool runtime_follows_reboot(const struct runtime *runtime);

#endif
