-- Copies a web site's files from the primary to the other nodes. web-sync.service runs it; see docs/web-site.md.
--
-- A new primary may lack the former primary's latest files, so its directory is never mirrored. As soon as the other
-- node is reachable, lsyncd merges both directories, in this order:
--   1. It sends the files that are missing or older there.
--   2. It sends the changes that it has seen since it started, including deletions.
--   3. It fetches the files that are missing or older here. Any earlier, this would bring the deleted files back.

local function setting(name)
    return assert(os.getenv(name), name .. ' is not set: see /etc/web-sync/settings')
end

local own_name, nodes = setting('NODE'), setting('NODES')
assert((' ' .. nodes .. ' '):find(' ' .. own_name .. ' ', 1, true), 'NODES does not list ' .. own_name)
-- rrsync confines the other nodes to ROOT, so remote paths start there.
local root, directory = setting('ROOT'), '/' .. setting('DIRECTORY') .. '/'

local options = {
    '--update', '--perms', '--omit-dir-times', '--omit-link-times', '--timeout=60',
    -- Otherwise a power cut could leave an empty file that looks up to date.
    '--fsync',
    -- Each node has its own page cache and its own temporary files for updates.
    '--exclude=/cache/', '--exclude=/upgrade/',
    '--rsh=ssh -F none -l root -i /etc/web-sync/key -o UserKnownHostsFile=/etc/web-sync/known_hosts'
        .. ' -o BatchMode=yes -o ConnectTimeout=5 -o ServerAliveInterval=5',
}

local function collect(agent, exit_code)
    local result = default.collect(agent, exit_code)
    if not agent.isList and agent.etype == 'Init' and result == 'ok' then
        -- This event is queued behind all pending changes.
        agent.inlet.createBlanketEvent()
    end
    return result
end

local function action(inlet)
    local event = inlet.getEvent()
    if event.etype ~= 'Blanket' then
        return default.rsync.action(inlet)
    end
    log('Normal', 'Fetching missing and newer files from ', event.target)
    spawn(event, '/usr/bin/rsync', options, '--recursive', '--links', '--times',
        '--backup', '--backup-dir=' .. root .. '/replaced', event.target, event.source)
end

-- Keep trying while a node is down.
settings { insist = true }

for node in nodes:gmatch('%S+') do
    if node ~= own_name then
        sync {
            default.rsync,
            source = root .. directory,
            target = node .. ':' .. directory,
            delay = 1,
            delete = 'running',
            collect = collect,
            action = action,
            -- rrsync rejects protect_args.
            rsync = { protect_args = false, backup = true, backup_dir = '/replaced', _extra = options },
        }
    end
end
