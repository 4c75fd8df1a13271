-- Follows serve_queue after a release, unless a waiter has taken the lock alone. The
-- number of sharers has gone from `before` to `count`. Deletes the lock if no client
-- holds it, and tells a refused waiter to ask again. Returns a flag for the reply.
local function finish_release(stop, before, count, inbox)
  if count == 0 then call('DEL', lock_key) end
  if stop == 'refused' then try('PUBLISH', inbox, 'h ' .. lock_key) end
  if count > before then return HANDED_OVER end
  return stop == 'refused' and NOT_NOTIFIED or 0
end

return finish_release
