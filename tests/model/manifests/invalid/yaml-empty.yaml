# only a comment
---
---
