-- The mark of a young server: a client that has waited for the holders runs this script,
-- and a restart empties the script cache. KEYS: a lock; it only selects the server.
-- Replies 1, or 0 before Redis 7, whose snapshots can have scripts.
return redis.acl_check_cmd and 1 or 0
