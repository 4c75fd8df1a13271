-- For the scripts in src/scripts/. Run luacheck from this directory.
std = 'lua51'
max_line_length = 100

-- From the server, from the generator, and from shared/prelude.lua.
read_globals = {
  'KEYS', 'ARGV', 'redis', 'include', 'lock_key', 'queue_key', 'fence_key', 'call', 'try',
}

-- Names in capitals are constants. `make header` refuses those that are not defined.
ignore = {'113/^%u[%u%d_]+$'}

files['src/scripts/constants.lua'] = {ignore = {'111/^%u[%u%d_]+$'}}
-- Its variables are used by the files that follow it in a script.
files['src/scripts/shared/prelude.lua'] = {ignore = {'211'}}
