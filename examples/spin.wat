;; A guest that loops forever and imports nothing, for trying out pause and kill.
(module
  (func (export "_start")
    (loop $again (br $again))))
