-- Sends GET requests, or POST requests if a body is given after `--`. Any response but 200 with that body is a failure.
local threads = {}

function setup(thread)
  table.insert(threads, thread)
end

function init(args)
  expected, wrong, example = args[1] or "", 0, ""
  if args[1] then
    wrk.method, wrk.body = "POST", args[1]
  end
end

function response(status, _, body)
  if status ~= 200 or body ~= expected then
    wrong, example = wrong + 1, status .. " " .. body
  end
end

function done(summary)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.timeout
  for _, thread in ipairs(threads) do
    failed = failed + thread:get("wrong")
    print(thread:get("example"))
  end
  print(string.format("requests: %d total, %d failed", summary.requests, failed))
end
