# Programs that execve(2) would not take.
apiVersion: v1
kind: Pod
metadata: {name: grows}
spec:
  initContainers:
  - name: c
    image: a:1
    env:
    - {name: A, value: 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef}
    - {name: B, value: $(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)}
    - {name: C, value: $(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)}
    - {name: D, value: $(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)}
  containers:
  - {name: d, image: 'a:1'}
