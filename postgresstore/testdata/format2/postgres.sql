CREATE TABLE public.fences (
    resource text NOT NULL,
    term bigint NOT NULL,
    CONSTRAINT fences_term_check CHECK ((term > 0))
);
CREATE TABLE public.leader_candidates (
    key text NOT NULL,
    id text NOT NULL,
    priority integer NOT NULL,
    until timestamp with time zone NOT NULL,
    listener text NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE public.leader_elections (
    key text NOT NULL,
    record json NOT NULL,
    stamped timestamp with time zone,
    server text
)
WITH (fillfactor='50');
CREATE TABLE public.leader_events (
    key text NOT NULL,
    number bigint NOT NULL,
    at timestamp with time zone NOT NULL,
    event json NOT NULL
);
ALTER TABLE public.leader_events ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.leader_events_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE public.leader_terms (
    key text NOT NULL,
    term bigint NOT NULL
);
INSERT INTO public.fences VALUES ('reports', 7);
INSERT INTO public.leader_candidates VALUES ('nightly', 'worker', 0, '2026-12-25 18:36:45.849775+00', '');
INSERT INTO public.leader_candidates VALUES ('nightly', 'follower', 5, '2126-12-01 18:36:43.903149+00', '');
INSERT INTO public.leader_elections VALUES ('', '{}', '2026-12-25 18:36:37.811548+00', '1798223795.120856/743');
INSERT INTO public.leader_elections VALUES ('nightly', '{"Term":1798223801894253,"Claim":"Z4EKHDCZOBGEAUDYGOJ46U3ORH","Holder":"last","Host":"host-of-last","Since":"2026-12-25T18:36:41.89425327Z","TTL":2000000000,"Lease":2000000000,"Stamp":1798223801894253,"Address":"http://last:8080","AddressTerm":1798223801894253,"Run":{"Term":1798223801852577,"InstanceID":"worker","Hostname":"host-of-worker","Began":"2026-12-25T18:36:41.852577Z","Ended":"2026-12-25T18:36:41.853848328Z","Failed":false,"Result":"exit status 0","Per":1576800000000000000},"Undone":{"Term":1798223801875440,"InstanceID":"first","Hostname":"host-of-first","Began":"2026-12-25T18:36:41.875440565Z","Ended":"2026-12-25T18:36:41.887458048Z","Failed":true,"Result":"stopped","Per":1576800000000000000},"Keep":630720000000000000,"Pause":{"By":"dave","Since":"2026-12-25T18:36:41.913131Z","Until":"0001-01-01T00:00:00Z"}}', '2026-12-25 18:36:41.89807+00', '1798223795.120856/770');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 3, '2026-12-25 18:36:41.855728+00', '{"Kind":"begin","Term":1798223801852577,"Holder":"worker","Host":"host-of-worker"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 4, '2026-12-25 18:36:41.86098+00', '{"Kind":"end","Term":1798223801852577,"Holder":"worker","Reason":"the job is done","Drained":1000000,"Done":{"Failed":false,"Result":"exit status 0","Per":1576800000000000000}}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 5, '2026-12-25 18:36:41.867746+00', '{"Kind":"pause","By":"alice","For":3600000000000}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 6, '2026-12-25 18:36:41.879086+00', '{"Kind":"resume","By":"bob"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 7, '2026-12-25 18:36:41.883811+00', '{"Kind":"begin","Term":1798223801875440,"Holder":"first","Host":"host-of-first"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 8, '2026-12-25 18:36:41.890082+00', '{"Kind":"step-down","Term":1798223801875440,"Holder":"first","By":"carol"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 9, '2026-12-25 18:36:41.895393+00', '{"Kind":"end","Term":1798223801875440,"Holder":"first","Reason":"asked to step down","By":"carol","Done":{"Failed":true,"Result":"stopped","Per":1576800000000000000,"Undone":true}}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 10, '2026-12-25 18:36:41.899827+00', '{"Kind":"begin","Term":1798223801894253,"Holder":"last","Host":"host-of-last"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 11, '2026-12-25 18:36:41.915579+00', '{"Kind":"pause","By":"dave"}');
INSERT INTO public.leader_terms VALUES ('nightly', 1798223801894253);
SELECT pg_catalog.setval('public.leader_events_number_seq', 11, true);
ALTER TABLE ONLY public.fences
    ADD CONSTRAINT fences_pkey PRIMARY KEY (resource);
ALTER TABLE ONLY public.leader_candidates
    ADD CONSTRAINT leader_candidates_pkey PRIMARY KEY (key, id);
ALTER TABLE ONLY public.leader_elections
    ADD CONSTRAINT leader_elections_pkey PRIMARY KEY (key);
ALTER TABLE ONLY public.leader_events
    ADD CONSTRAINT leader_events_pkey PRIMARY KEY (key, number);
ALTER TABLE ONLY public.leader_terms
    ADD CONSTRAINT leader_terms_pkey PRIMARY KEY (key);
