# Puts a backslash before each unquoted & that begins a parameter of a URL.
:again
s/^(([^'"\\]|\\.|'[^']*'|"([^"\\]|\\.)*")*)&([A-Za-z_]+=)/\1\\\&\4/
t again
