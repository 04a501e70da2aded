import{Y as t}from"./index-BLe6RKpC.js";const n=`${t}/standbys`,c="/backups/standbys",o=s=>({id:s.project_id,name:s.project_name});export{c as a,o as p,n as s};
