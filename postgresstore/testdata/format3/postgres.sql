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
INSERT INTO public.leader_candidates VALUES ('nightly', 'worker', 0, '2026-12-26 09:46:24.373973+00', '');
INSERT INTO public.leader_candidates VALUES ('nightly', 'follower', 5, '2126-12-02 09:46:22.417361+00', '');
INSERT INTO public.leader_elections VALUES ('', '{}', '2026-12-26 09:46:16.328607+00', '1798278371.148355/758');
INSERT INTO public.leader_elections VALUES ('nightly', '{"Term":1798278380414407,"Claim":"YF6BXT7Y3VE5WJGZ2XY375ML4Z","Holder":"last","Host":"host-of-last","Since":"2026-12-26T09:46:20.414407631Z","TTL":2000000000,"Lease":2000000000,"Stamp":1798278380414407,"Address":"http://last:8080","AddressTerm":1798278380414407,"Run":{"Term":1798278380392840,"InstanceID":"worker","Hostname":"host-of-worker","Began":"2026-12-26T09:46:20.39284Z","Ended":"2026-12-26T09:46:20.393611774Z","Failed":false,"Result":"exit status 0","Per":1576800000000000000},"Undone":{"Term":1798278380409334,"InstanceID":"first","Hostname":"host-of-first","Began":"2026-12-26T09:46:20.409334885Z","Ended":"2026-12-26T09:46:20.413651136Z","Failed":true,"Result":"stopped","Per":1576800000000000000},"Deaf":{"Wait":2000000000,"Until":"2126-12-02T09:46:22.416699838Z"},"Keep":630720000000000000,"Pause":{"By":"dave","Since":"2026-12-26T09:46:20.421824Z","Until":"0001-01-01T00:00:00Z"},"Best":{"ID":"follower","Until":"2126-12-02T09:46:22.416699838Z","Priority":5}}', '2026-12-26 09:46:20.415408+00', '1798278371.148355/788');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 3, '2026-12-26 09:46:20.396959+00', '{"Kind":"begin","Term":1798278380392840,"Holder":"worker","Host":"host-of-worker"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 4, '2026-12-26 09:46:20.40006+00', '{"Kind":"end","Term":1798278380392840,"Holder":"worker","Reason":"the job is done","Drained":1000000,"Done":{"Failed":false,"Result":"exit status 0","Per":1576800000000000000}}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 5, '2026-12-26 09:46:20.408398+00', '{"Kind":"pause","By":"alice","For":3600000000000}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 6, '2026-12-26 09:46:20.410003+00', '{"Kind":"resume","By":"bob"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 7, '2026-12-26 09:46:20.41124+00', '{"Kind":"begin","Term":1798278380409334,"Holder":"first","Host":"host-of-first"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 8, '2026-12-26 09:46:20.413999+00', '{"Kind":"step-down","Term":1798278380409334,"Holder":"first","By":"carol"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 9, '2026-12-26 09:46:20.414743+00', '{"Kind":"end","Term":1798278380409334,"Holder":"first","Reason":"asked to step down","By":"carol","Done":{"Failed":true,"Result":"stopped","Per":1576800000000000000,"Undone":true}}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 10, '2026-12-26 09:46:20.415819+00', '{"Kind":"begin","Term":1798278380414407,"Holder":"last","Host":"host-of-last"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 11, '2026-12-26 09:46:20.422638+00', '{"Kind":"pause","By":"dave"}');
INSERT INTO public.leader_terms VALUES ('nightly', 1798278380414407);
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
