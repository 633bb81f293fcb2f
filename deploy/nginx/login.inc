# Admits only users with a login. Include this file in the server block of twothirds.conf, for every gateway.
#
# Replace GATEWAY_TOKEN with a line of the gateway's --tokens file, and 127.0.0.1:4180/check with your login service. That
# service gets the headers of each request, and answers 200 for a valid session and 401 otherwise. A page of the proxy's own
# origin sends its session cookie by itself. Any other page or program passes the session's token, as in
# gateways: [{ url, token }].
#
# Without a session, a read fails with "unauthorized", or with "unproved" if the client has the genesis. An operation is "unknown", because
# the refusal has no proof, so resolve its envelope after the next login.
#
# - Let only the gateways and your own programs reach the replicas. Send health checks and scrapes to the gateway itself.
# - A user who has logged in can still sign with many keys. Limit each account's requests, in the login service or with limit_req.
# - The gateway sees all users as one source. An open stream outlasts the end of its session.

auth_request /check-login;
error_page 401 = @stranger;
proxy_set_header Authorization "Bearer GATEWAY_TOKEN";
proxy_set_header Cookie "";

location = /check-login {
    internal;
    # A browser sends no credentials with a preflight request, which executes nothing.
    if ($request_method = OPTIONS) { return 204; }
    proxy_pass http://127.0.0.1:4180/check;
    proxy_pass_request_body off;
    proxy_set_header Content-Length "";
}

# With problem details, the client reports the refusal without waiting for its timeout.
location @stranger {
    default_type application/problem+json;
    add_header Access-Control-Allow-Origin * always;
    return 401 '{"type": "/problems/unauthorized", "status": 401, "detail": "log in first"}';
}

location = /metrics { return 404; }
