-- Stemming, stop words, ranks and headlines in each language. The sentences are model-written.
CREATE TABLE sentence (language regconfig, body text, sought text, words tsvector);
CREATE TRIGGER words BEFORE INSERT ON sentence FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger_column(words, language, body, sought);
INSERT INTO sentence VALUES ('arabic', 'قرأ الطلاب الكتب الجديدة في المكتبات', 'كتب'),
  ('danish', 'Børnene læste de spændende bøger', 'spændende'), ('dutch', 'De kinderen lazen mogelijkheden en ideeën', 'mogelijkheid'),
  ('english', 'The well-known skies were dying generously, see a@b.org or v1.2.3', 'sky -sea'), ('finnish', 'Lapset lukivat kirjoja taloissamme', 'talo'),
  ('french', 'L''été, les chevaux couraient rapidement', 'cheval'), ('german', 'Die Häuser stehen an größeren Straßen', 'Haus Strasse'),
  ('hungarian', 'A gyerekek könyveket olvastak a házakban', 'ház'), ('irish', 'Léigh na páistí sa bhfarraige', 'farraige'),
  ('italian', 'I bambini leggevano velocemente dell''arte', 'bambino'), ('norwegian', 'Barna leste bøkene i husene', 'hus'),
  ('portuguese', 'As crianças liam informações rapidamente', 'criança'), ('romanian', 'Copiii citeau cărţile frumoase', 'frumoasă'),
  ('russian', 'Зелёные ёлки росли возле servers', 'зеленая елка'), ('spanish', 'Los niños cantaban canciones alegremente', '"niño canta"'),
  ('swedish', 'Flickorna läste böckerna i husen', 'flicka or pojke'), ('tamil', 'குழந்தைகள் புத்தகங்களை க்கும்', 'குழந்தை'),
  ('armenian', 'Երեխաները գրքեր էին կարդում servers', 'երեխա'), ('basque', 'Haurrek liburuak irakurtzen zituzten etxeetan', 'liburu'),
  ('catalan', 'Els nens llegien històries ràpidament', 'història'), ('greek', 'Τα παιδιά διάβαζαν βιβλία στους ΔΡΟΜΟΥΣ servers', 'βιβλίο'),
  ('hindi', 'लड़कियाँ किताबें पढ़ती हैं the servers', 'किताब'), ('indonesian', 'Mereka membacakan bukunya di perpustakaan', 'buku'),
  ('lithuanian', 'Vaikai skaitė knygas namuose', 'knyga'), ('serbian', 'Деца су читала књиге u školama', 'knjiga'),
  ('yiddish', 'די קינדער האָבן געלייענט ביכער servers', 'קינד'),
  ('turkish', 'Çocuklar İSTANBUL kitaplarını ve CD''leri aldı', 'kitap'), ('simple', U&'zero\200Cwidth e\0301tude ΟΔΟΣ 東京', 'width');
SELECT language, words, q, words @@ q, ts_rank(words, q, 1), ts_rank_cd(words, q, 6), ts_headline(language, body, q)
  FROM sentence, websearch_to_tsquery(language, sought) q;
INSERT INTO sentence VALUES (NULL, 'text');
SELECT to_tsvector('french', 'mosaïque archaïque');
SELECT to_tsvector('nepali', 'किताबहरू');
