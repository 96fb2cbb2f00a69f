-- A cursor does not see what its transaction writes later, also if it reads in several steps.
CREATE TABLE shelves (id int PRIMARY KEY, name text);
CREATE TABLE books (id int PRIMARY KEY, shelf int, pages int);
INSERT INTO shelves SELECT g, 'shelf ' || g FROM generate_series(1, 5) g;
INSERT INTO books SELECT g, 1 + g % 5, 10 * g FROM generate_series(1, 12) g;
CREATE FUNCTION noted(n int) RETURNS int LANGUAGE plpgsql VOLATILE AS $$ BEGIN RETURN n; END $$;
BEGIN;
DECLARE joined CURSOR FOR SELECT b.id, s.name, b.pages FROM books b JOIN shelves s ON s.id = b.shelf ORDER BY b.id;
DECLARE appended CURSOR FOR SELECT count(*) FROM shelves UNION ALL SELECT count(*) FROM books WHERE pages > 50;
DECLARE calling CURSOR FOR SELECT noted(b.pages), s.name FROM books b JOIN shelves s ON s.id = b.shelf ORDER BY b.id;
DECLARE unread CURSOR FOR SELECT id FROM books WHERE pages > (SELECT 20 * max(id) FROM shelves) ORDER BY id;
FETCH 2 FROM joined;
FETCH 1 FROM appended;
FETCH 2 FROM calling;
UPDATE shelves SET name = 'moved';
DELETE FROM books WHERE id > 6;
FETCH ALL FROM joined;
FETCH ALL FROM appended;
FETCH ALL FROM calling;
FETCH ALL FROM unread;
CLOSE joined;
COMMIT;
DO $$ DECLARE r record; BEGIN FOR r IN SELECT b.id, s.id AS shelf FROM books b JOIN shelves s ON s.id = b.shelf LOOP
  INSERT INTO books VALUES (r.id + 100, r.shelf, 0); END LOOP; END $$;
SELECT id, shelf, pages FROM books;
